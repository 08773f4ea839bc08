// Preloaded into a broker. The first attempt to load each HTTP library fails.
const Module = require('node:module')

const attempted = new Set()
const load = Module.prototype.require
Module.prototype.require = function (name) {
  if (name.includes('fastify') && this.filename.endsWith('start-script.js') && !attempted.has(name)) {
    attempted.add(name)
    throw new Error(`EMFILE: ${name}`)
  }
  return load.call(this, name)
}
