// Consume, transform, produce with kafkajs, as ../runner/transform.go tells it.
'use strict'

const { Kafka, logLevel } = require('kafkajs')

const { BOOTSTRAP, IN, OUT, GROUP, TXN } = process.env

const kafka = new Kafka({
  clientId: 'transform', brokers: [BOOTSTRAP], logLevel: logLevel.INFO, retry: { retries: 20, maxRetryTime: 2000 },
  logCreator: () => ({ log, label, namespace }) =>
    console.error(label, namespace, log.message, log.error || ''),
})

const lines = require('readline').createInterface({ input: process.stdin })[Symbol.asyncIterator]()

async function ask (text) {
  console.log(text)
  const { value, done } = await lines.next()
  return done ? 'quit' : value
}

const fenced = e => ['PRODUCER_FENCED', 'INVALID_PRODUCER_EPOCH'].includes((e.cause || e).type || e.type)

async function transform (producer, batch) {
  try {
    await inTransaction(producer, batch)
    return true
  } catch (e) {
    if (!fenced(e)) throw e
    console.log('FENCED')
    return false
  }
}

// kafkajs cannot ask for stable offsets (KIP-447): if it joins again just after a commit, it may be told those before.
const committed = {}

async function inTransaction (producer, { batch, resolveOffset }) {
  if (Number(batch.messages[0].offset) <= committed[batch.partition]) return resolveOffset(committed[batch.partition])
  const messages = batch.messages.slice(0, 20)
  const transaction = await producer.transaction()
  await transaction.send({
    topic: OUT,
    messages: messages.map(m => ({ partition: batch.partition, key: m.key, value: m.value + '!' })),
  })
  const last = messages[messages.length - 1].offset
  const offset = String(BigInt(last) + 1n)
  await transaction.sendOffsets({
    consumerGroupId: GROUP, topics: [{ topic: IN, partitions: [{ partition: batch.partition, offset }] }],
  })
  if (await ask(`OPEN ${messages.length}`) === 'commit') {
    await transaction.commit()
    if (process.env.ROLLING) committed[batch.partition] = last
    resolveOffset(last)
    console.log('COMMITTED')
  } else {
    await transaction.abort() // what is not resolved is fetched again
    console.log('ABORTED')
  }
}

// consume reads a topic until it is told to quit, or task says so. It asks whenever there was nothing for a second.
async function consume (groupId, topic, resolve, task) {
  const consumer = kafka.consumer({ groupId, sessionTimeout: 6000, heartbeatInterval: 500, maxWaitTimeInMs: 200 })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  // Without any broker for a while kafkajs gives up: the program ends, and whoever watches it starts it again.
  consumer.on(consumer.events.CRASH, ({ payload }) => { if (!payload.restart) process.exit(1) })
  let [goesOn, busy, last] = [true, false, Date.now()]
  await consumer.run({
    autoCommit: false,
    eachBatchAutoResolve: resolve,
    eachBatch: async batch => {
      busy = true
      try {
        if (goesOn) goesOn = await task(batch)
      } finally {
        [busy, last] = [false, Date.now()]
      }
    },
  })
  while (goesOn) {
    await new Promise(resolve => setTimeout(resolve, 100))
    if (busy || !goesOn || Date.now() - last < 1000) continue
    if (await ask('IDLE') === 'quit') break
    last = Date.now()
  }
  await consumer.disconnect()
}

async function run () {
  const producer = kafka.producer({ transactionalId: TXN, idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  await (await producer.transaction()).abort() // the first one initialises the transactional id
  console.log('READY')
  await consume(GROUP, IN, false, batch => transform(producer, batch))
  await producer.disconnect()
}

async function read () {
  const next = {} // it commits nothing, and so begins anew when its coordinator moves
  await consume(`${GROUP}-reader`, OUT, true, async ({ batch }) => {
    for (const m of batch.messages.filter(m => Number(m.offset) >= (next[batch.partition] || 0))) {
      if (process.env.ROLLING) next[batch.partition] = Number(m.offset) + 1
      console.log(`GOT ${batch.partition} ${m.value}`)
    }
    return true
  })
}

(process.argv[2] === 'read' ? read() : run()).then(() => process.exit(0), e => {
  console.error(e)
  process.exit(1)
})
