# The loads of make bench-produce, bench-fetch, bench-e2e, bench-validation, bench-memory and bench-cold: a few seconds
# each, for whoever changes the code.
scenario: short
about: produce in small, single and large requests, reading at the tail and behind it, end to end
common:
  size: 100
  partitions: 8
loads:
  - {name: batch, mode: produce, topic: short, create: true, delete: true, connections: 4, in-flight: 8, batch: 64}
  - {name: single, mode: produce, topic: short, create: true, delete: true, connections: 4, in-flight: 16, batch: 1}
  - {name: wide, mode: produce, topic: short, create: true, delete: true, connections: 64, in-flight: 1, batch: 1}
  - {name: large, mode: produce, topic: short, create: true, delete: true, connections: 4, in-flight: 4, batch: 512,
     size: 1024, max-bytes: 8GB}
  - {name: half, mode: produce, topic: short, create: true, delete: true, connections: 4, in-flight: 64, batch: 64,
     rate: 50% of batch}
  # Eight producers with the batches and the window of Kafka's defaults.
  - {name: deep, mode: produce, topic: short, create: true, delete: true, connections: 8, in-flight: 5, batch: 150}
  # Far more in flight than storage takes at a time.
  - {name: many-large, mode: produce, topic: short, create: true, delete: true, connections: 500, in-flight: 1,
     batch: 900, size: 1000, warmup: 2s}
  - {name: many-small, mode: produce, topic: short, create: true, delete: true, connections: 2000, in-flight: 5,
     batch: 16, size: 1000, warmup: 2s}
  # Work for a codec: the keys of a compacted topic are looked at, and a topic may want its own compression.
  - {name: compacted-small, mode: produce, topic: short, create: true, delete: true, batch: 10, keys: 'random:1000',
     random-bytes: 0.4, codec: lz4, topic-config: cleanup.policy=compact}
  - {name: compacted-lz4, mode: produce, topic: short, create: true, delete: true, batch: 150, keys: 'random:1000',
     random-bytes: 0.4, codec: lz4, topic-config: cleanup.policy=compact}
  - {name: compacted-zstd, mode: produce, topic: short, create: true, delete: true, batch: 150, keys: 'random:1000',
     random-bytes: 0.4, codec: zstd, topic-config: cleanup.policy=compact}
  - {name: compacted-gzip, mode: produce, topic: short, create: true, delete: true, batch: 150, keys: 'random:1000',
     random-bytes: 0.4, codec: gzip, topic-config: cleanup.policy=compact}
  - {name: to-lz4, mode: produce, topic: short, create: true, delete: true, batch: 150, keys: 'random:1000',
     random-bytes: 0.4, codec: none, topic-config: compression.type=lz4}
  - {name: to-zstd, mode: produce, topic: short, create: true, delete: true, batch: 150, keys: 'random:1000',
     random-bytes: 0.4, codec: none, topic-config: compression.type=zstd}
  - {name: spread, mode: produce, topic: spread, create: true, connections: 4, in-flight: 32, batch: 64}
  - {name: lz4, mode: produce, topic: short, create: true, delete: true, connections: 4, in-flight: 8, batch: 64,
     codec: lz4, random-bytes: 0.3}
  - {name: e2e, mode: e2e, topic: short, create: true, delete: true, partitions: 1, rate: 2000}
  # Transactions: all 100 messages of one are due together, and go in one batch.
  - {name: txn, mode: txn, topic: txn, create: true, delete: true, groups: 0, batch: 100, txn-at-once: true,
     partitions: 1, connections: 1, rate: max}
  - {name: txn-many, mode: txn, topic: txn, create: true, delete: true, groups: 0, batch: 100, txn-at-once: true,
     connections: 8, rate: max}
  - {name: txn-paced, mode: txn, topic: txn, create: true, delete: true, groups: 0, batch: 100, txn-at-once: true,
     partitions: 1, connections: 1, rate: 2500}
  # What is read: batches of a producer with Kafka's defaults.
  - {name: fill, mode: produce, topic: filled, create: true, connections: 4, in-flight: 16, batch: 16, size: 1024,
     warmup: 0s, duration: 10m, max-bytes: 6GB}
  - {name: memory, mode: produce, topic: memory, create: true, connections: 4, in-flight: 4, batch: 512, size: 1024,
     warmup: 0s, duration: 10m, max-bytes: 10GB}
  - {name: pass, mode: consume, topic: memory, consumers: 4, from: start, warmup: 0s, duration: 10m}
  - {name: trickle, mode: produce, topic: trickled, create: true, connections: 16, in-flight: 64, batch: 1, size: 200,
     warmup: 0s, duration: 10m, max-bytes: 400MB}
  - {name: reread, mode: consume, topic: trickled, consumers: 4, from: start, again: true, warmup: 0s, duration: 8s}
  # Thousands of partitions, read with the limits that Kafka's consumer has by default.
  - {name: scatter, mode: produce, topic: scattered, create: true, topics: 2, partitions: 5000, connections: 4,
     in-flight: 16, batch: 64, warmup: 0s, duration: 10m, max-bytes: 1GB}
  - {name: gather, mode: consume, topic: scattered, topics: 2, from: start, fetch-bytes: 50MiB, partition-bytes: 1MiB,
     warmup: 0s, duration: 10m}
  # Consumers of many partitions of which few have news, as a mirror or a sink is. franz-go has fetch sessions.
  - {name: sparse, mode: e2e, client: franz, assign: direct, topic: sparse, create: true, partitions: 3000, rate: 200,
     warmup: 5s, duration: 10s}
  - {name: sparse-full, mode: e2e, topic: sparse, create: true, partitions: 3000, rate: 200, warmup: 5s, duration: 10s}
  # With MILLRACE_ARGS='--cores 16': one that reads from all cores, of which one has news at a time.
  - {name: all-cores, mode: e2e, topic: spanned, create: true, partitions: 64, rate: 1000, warmup: 5s, duration: 10s}
  # Many of those without sessions; and many of one partition each, for beside sparse-full.
  - {name: fleet, mode: e2e, topic: fleet, create: true, topics: 40, partitions: 50, groups: 40, rate: 5, warmup: 5s,
     duration: 10s}
  - {name: narrow, mode: e2e, topic: narrow, create: true, partitions: 1000, consumers: 1000, rate: 1000, warmup: 5s,
     duration: 10s}
  # Consumers that wait for large answers.
  - {name: min-bytes, mode: e2e, topic: waited, create: true, partitions: 128, connections: 4, rate: 4000, groups: 4,
     fetch-min-bytes: 256KiB, warmup: 5s, duration: 10s}
  - {name: full-answers, mode: e2e, topic: filled, create: true, partitions: 1, size: 1KiB, batch: 15, linger: 5ms,
     rate: 20000, fetch-min-bytes: 1MiB, warmup: 5s, duration: 10s}
  # Share groups: one member at many quiet partitions, many members at one partition, a busy queue, large messages.
  - {name: share-sparse, mode: e2e, client: franz, assign: share, topic: share-sparse, create: true, partitions: 200,
     rate: 200, warmup: 5s, duration: 10s}
  - {name: share-members, mode: e2e, client: franz, assign: share, topic: share-members, create: true, consumers: 100,
     rate: 1000, warmup: 5s, duration: 10s}
  - {name: share-busy, mode: e2e, client: franz, assign: share, topic: share-busy, create: true, partitions: 4,
     consumers: 8, batch: 100, linger: 5ms, rate: 50000, warmup: 5s, duration: 10s}
  - {name: share-large, mode: e2e, client: franz, assign: share, topic: share-large, create: true, groups: 4,
     size: 10KiB, batch: 90, linger: 25ms, rate: 2500, warmup: 5s, duration: 10s}
  - {name: enqueue, mode: produce, topic: queue, create: true, connections: 4, in-flight: 16, size: 15KiB, batch: 4,
     warmup: 0s, duration: 10m, max-bytes: 2GB}
  - {name: dequeue, mode: consume, client: franz, assign: share, topic: queue, consumers: 8, from: start, warmup: 0s,
     duration: 10m}
  - {name: pile, mode: produce, topic: piled, create: true, partitions: 32, connections: 4, in-flight: 64, batch: 64,
     warmup: 0s, duration: 20m, max-bytes: 20GB}
  - {name: catch-up, mode: consume, topic: piled, consumers: 4, from: start, fetch-bytes: 50MiB, partition-bytes: 1MiB,
     warmup: 0s, duration: 10m}
  - name: tail
    about: 64 MB of the newest again and again
    mode: consume
    topic: tail
    consumers: 4
    again: true
    warmup: 1s
  - name: behind
    about: the first gigabyte once, five behind the end
    mode: consume
    topic: filled
    consumers: 4
    from: start
    to: 120000
    warmup: 0s
  - name: old
    about: all of it, slowly where others write
    mode: consume
    topic: filled
    consumers: 4
    from: start
    again: true
    warmup: 500ms
  - {name: old-wide, mode: consume, topic: scattered, consumers: 4, from: start, again: true, warmup: 500ms,
     fetch-bytes: 50MiB, partition-bytes: 1MiB}
  - {name: old-one, mode: consume, topic: lone, from: start, again: true, warmup: 500ms}
  - {name: old-again, mode: consume, topic: again, consumers: 4, from: start, again: true, warmup: 7s}
  - {name: paced, mode: produce, topic: short, create: true, delete: true, connections: 4, in-flight: 64, batch: 64,
     rate: 128000}
