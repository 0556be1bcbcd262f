/** Tells the errors that a mistake has caused from the user's own. The class says nothing: `fetch` throws a `TypeError` in an outage. */

const OF_USER = new WeakSet<object>();

/** The properties whose values are objects. */
const OBJECTS = ['payload', 'headers', 'columns', 'transaction', '0'];

/** Records that an error came from a route, a schema or an effect, and returns it. */
export function markAsUsers(error: unknown): unknown {
  if (error instanceof TypeError) OF_USER.add(error);
  return error;
}

export function isUsers(error: unknown): error is TypeError {
  return OF_USER.has(error as object);
}

/** Whether code has used a value that was missing. It does not say which. */
export function isOfMissingValue(error: unknown): error is TypeError {
  return (
    error instanceof TypeError &&
    /undefined|is not a function|not (?:async )?iterable|private member/.test(error.message)
  );
}

/** Whether the message is the one that V8 gives for a use of this property, such as "events.map is not a function". */
export function followsFrom({ message }: TypeError, name: string): boolean {
  if (name === 'the iterator') return message.includes('iterable');
  if (message.includes(`.${name} is not a function`)) return true;
  const member = /^Cannot (?:read properties of undefined \(reading|destructure property) '(.*?)'/.exec(
    message,
  )?.[1];
  return member !== undefined && (OBJECTS.includes(name) || (!(name in []) && member in String.prototype));
}
