/** esbuild collects imported style sheets. */
declare module '*.css';
