// Increments counters with ioredis until its standard input ends. When the old server starts rejecting
// writes, it switches to the new server.
//
//   node writer.cjs OLD NEW PREFIX
//
// OLD is a JSON object with the fields url, tls and cluster. NEW is a URL.
const fs = require('node:fs')
const Redis = require('ioredis')

const [old, next, prefix] = [JSON.parse(process.argv[2]), process.argv[3], process.argv[4]]
const tls = old.ca && { ca: fs.readFileSync(old.ca), cert: fs.readFileSync(old.cert), key: fs.readFileSync(old.key) }
const quiet = (client) => client.on('error', () => {})
let client = quiet(old.cluster ? new Redis.Cluster([old.url]) : new Redis(old.url, { tls, maxRetriesPerRequest: 0 }))
let written = 0, gap = 0, moved = false, arrived = false, stop = false, last = Date.now()

async function write(loop) {
  for (let i = 0; !stop; i++) {
    const at = client
    try {
      await at.incr(`${prefix}:${loop}:${i % 100}`)
    } catch (err) {
      if (!String(err).includes('NOREPLICAS')) throw err
      if (client === at) {
        client = quiet(new Redis(next))
        moved = true
      }
      continue
    }
    written++
    if (moved && at === client && !arrived) {
      arrived = true
      gap = Date.now() - last // how long the switchover took
    }
    last = Date.now()
  }
}

process.stdin.on('end', () => { stop = true }).resume()
Promise.all([0, 1, 2, 3, 4, 5, 6, 7].map(write)).then(
  () => { console.log(JSON.stringify({ written, gap, moved })); process.exit(0) },
  (err) => { console.error(err); process.exit(1) })
