// Formats numbers, durations and times for display.

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

/** @type {(value: number) => string} */
export const formatCompact = value => compact.format(value);

/** @type {(value: number) => string} */
export const formatNumber = value => (value < 100 ? compact : whole).format(value);

/** @type {(ms: number) => string} */
export const formatDuration = ms => ms < 1000 ? `${formatNumber(ms)} ms` : `${formatNumber(ms / 1000)} s`;

/** @type {(timeMs: number, withSeconds: boolean) => string} */
export const formatClock = (timeMs, withSeconds) =>
  new Date(timeMs).toTimeString().slice(0, withSeconds ? 8 : 5);

/** @type {(rfc3339: string) => string} */
export const formatDateTime = rfc3339 =>
  new Date(rfc3339).toLocaleString('en', { dateStyle: 'medium', timeStyle: 'medium', hourCycle: 'h23' });
