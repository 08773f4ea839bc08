// Preloaded into a broker. The first attempt to load each HTTP library fails.
const Module = require('node:module')

const attempted = new Set()
const load = Module.prototype.require
Module.prototype.require = function (name) {
  if (/fastify|typebox/.test(name) && this.filename.endsWith('start-script.js') && !attempted.has(name)) {
    attempted.add(name)
    throw new Error(`EMFILE: ${name}`)
  }
  return load.call(this, name)
}
