// kafkajs against a secured broker: the probes of ../runner/security.go.
const assert = require('assert')
const fs = require('fs')
const { Kafka, logLevel } = require('kafkajs')

const values = Array.from({ length: 200 }, (_, n) => `${n} `.repeat(100))

async function attempt(p) {
  const own = p.Cert ? fs.readFileSync(p.Cert) : undefined
  const kafka = new Kafka({
    brokers: [p.Addr],
    ssl: p.Protocol.endsWith('SSL') && { ca: fs.readFileSync(p.CA), cert: own, key: own },
    sasl: p.Mechanism ? { mechanism: p.Mechanism.toLowerCase(), username: p.User, password: p.Password } : undefined,
    connectionTimeout: 30000,
    retry: { retries: 1 },
    logLevel: logLevel.NOTHING,
  })
  const producer = kafka.producer()
  const consumer = kafka.consumer({ groupId: p.Group, maxWaitTimeInMs: 100, retry: { retries: 1 } })
  try {
    await producer.connect()
    await producer.send({ topic: p.Topic, messages: values.map(value => ({ value })) })
    await consumer.connect()
    await consumer.subscribe({ topic: p.Topic, fromBeginning: true })
    const got = []
    await new Promise((resolve, reject) => {
      consumer.on(consumer.events.CRASH, event => reject(event.payload.error))
      const eachMessage = async ({ message }) => got.push(String(message.value)) === values.length && resolve()
      consumer.run({ eachMessage }).catch(reject)
    })
    assert.deepStrictEqual(got, values)
  } finally {
    await Promise.all([producer.disconnect(), consumer.disconnect()])
  }
}

function classOf(e) {
  return e.cause ? classOf(e.cause) : `${e.type || e.name}\t${JSON.stringify(e.message)}`
}

async function main() {
  for (const wave of JSON.parse(fs.readFileSync(0))) {
    await Promise.all(wave.map(async p => console.log(`${p.Name}\t${await attempt(p).then(() => 'ok', classOf)}`)))
  }
  process.exit(0) // timers of connections that failed would hold it
}

main()
