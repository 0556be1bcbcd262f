import { webhook } from 'strandline';

let send;

/** The receiver's URL is the payload of each event, because a module takes no options. */
export default (event, ctx) =>
  (send ??= webhook({ url: JSON.parse(event.payloadText).url, secret: null, body: 'payload' }))(event, ctx);
