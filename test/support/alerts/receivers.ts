/**
 * Starts real receivers of alerts. Each one is ended after the test. Those that are programs of the distribution take a
 * `Place`, so that a test in the lab can run them in one of its network namespaces.
 */
export { startAlertmanager } from './receivers/alertmanager.ts';
export { type Certificate, makeCertificate } from './receivers/certificate.ts';
export { startJournald } from './receivers/journald.ts';
export {
  type MailServer,
  type ReceivedMail,
  startPostfix,
  startSmtpSink,
} from './receivers/mail.ts';
export { type Cleanup, type Place, scratch } from './receivers/process.ts';
export { mibOptions, type ReceivedTrap, snmpSecrets, startSnmptrapd } from './receivers/snmp.ts';
export { type Answer, type ReceivedRequest, startHttp, startTcp } from './receivers/web.ts';
