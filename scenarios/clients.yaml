# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: clients
question: Which client finishes first, and which helps the others most?
description: >
  One seeder shares a file with ten leeches over equal links. First each client has the swarm to itself,
  including the seeder. Then two leeches of each client share one swarm. Its seeder runs libtorrent, so that
  Skep has no home advantage. The download is short, so a client that starts slowly loses much.
  Transmission, for example, reviews its peers only every ten seconds.

  Each client reports its own upload, which can include blocks that are still queued.

# The image must contain the clients. See docs/how-to/check-a-client.md#compare-clients.
runners: [docker]

vary:
  - { name: skep, set: { cluster.groups.skep: { count: 11, client: skep } } }
  - { name: transmission, set: { cluster.groups.transmission: { count: 11, client: transmission } } }
  - { name: qbittorrent, set: { cluster.groups.qbittorrent: { count: 11, client: qbittorrent } } }
  - { name: aria2, set: { cluster.groups.aria2: { count: 11, client: aria2 } } }
  - { name: libtorrent, set: { cluster.groups.libtorrent: { count: 11, client: libtorrent } } }
  - name: mixed
    set:
      cluster.groups:
        skep: { count: 2, client: skep }
        transmission: { count: 2, client: transmission }
        qbittorrent: { count: 2, client: qbittorrent }
        aria2: { count: 2, client: aria2 }
        libtorrent: { count: 3, client: libtorrent }
      content.0.seeders: [peer-11]
repeats: 5

cluster:
  bootstrap: 1
  peers: 11
  # Starting 12 containers at once can stall a small computer.
  grace: 1m

network:
  links:
    byRole:
      # Slow links keep the processor from being the limit.
      peer: { up: 2 Mbit/s, down: 8 Mbit/s }

content:
  - name: image.bin
    bytes: 3 MiB

expect:
  downloads: { within: 3m }

limit: 4m
