/** One part of the test that a service's account gains nothing from root. */
import { testMarkers } from '../../support/lab/markers/markers.ts';

testMarkers(1);
