/** Set for the child of `run --watch`, to the token that it uses if it has to generate one. */
export const WATCHED = 'STRANDLINE_WATCHED';
/** That child's file descriptor for the names of the files that it loads. */
export const WATCHER_PIPE = 4;
