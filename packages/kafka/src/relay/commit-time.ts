/** The form in which the SQL sources print a commit time. */
const SAMPLE = '2026-11-30T06:20:45.123456Z';
const FRACTION = SAMPLE.indexOf('.') + 1;
const ZERO = 0x30;

const lastSecond = { text: '', time: NaN };

/** `Date.parse(commitTime)`. Consecutive commits mostly share their second, which is therefore parsed only once. */
export function timeOf(commitTime: string): number {
  if (
    commitTime.length !== SAMPLE.length ||
    commitTime[FRACTION - 1] !== '.' ||
    commitTime[SAMPLE.length - 1] !== 'Z'
  )
    return Date.parse(commitTime);
  const second = commitTime.slice(0, FRACTION);
  if (second !== lastSecond.text) {
    lastSecond.text = second;
    lastSecond.time = Date.parse(`${second}000Z`);
  }
  let milliseconds = 0;
  for (let at = FRACTION; at < FRACTION + 3; at += 1)
    milliseconds = milliseconds * 10 + commitTime.charCodeAt(at) - ZERO;
  return lastSecond.time + milliseconds;
}
