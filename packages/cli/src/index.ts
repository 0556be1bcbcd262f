export { exitCodes } from './process/exit-codes.js';
export { main } from './main.js';
