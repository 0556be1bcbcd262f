// A library, as TypeScript compiles `export default class` to CommonJS.
Object.defineProperty(exports, '__esModule', { value: true });
exports.default = class Queue {
  add(key) {
    console.log('queued', key);
  }
};
