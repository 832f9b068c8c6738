# yaml-language-server: $schema=../docs/reference/scenario.schema.json
name: clients
question: Which client finishes first, and which helps the others most?
description: >
  One seeder shares a file with twenty leeches over equal links. First each client has the swarm to itself,
  including the seeder. Then four leeches of each client share one swarm. Its seeder runs libtorrent, so that
  Skep has no home advantage. The download is short, so a client that starts slowly loses much.
  Transmission, for example, reviews its peers only every ten seconds.

  Result: Alone, Skep has the lowest median (19.6 s), and qBittorrent is second (21.5 s). In the mixed swarm,
  Transmission needs 27 s and the others about 23 s. Skep and libtorrent upload most. Each client reports its
  own upload, which can include blocks that are still queued. The study takes 32 minutes on two cores.

# The image must contain the clients. See docs/how-to/compare-clients.md.
runners: [docker]

vary:
  - { name: skep, set: { cluster.groups.skep: { count: 21, client: skep } } }
  - { name: transmission, set: { cluster.groups.transmission: { count: 21, client: transmission } } }
  - { name: qbittorrent, set: { cluster.groups.qbittorrent: { count: 21, client: qbittorrent } } }
  - { name: aria2, set: { cluster.groups.aria2: { count: 21, client: aria2 } } }
  - { name: libtorrent, set: { cluster.groups.libtorrent: { count: 21, client: libtorrent } } }
  - name: mixed
    set:
      cluster.groups:
        skep: { count: 4, client: skep }
        transmission: { count: 4, client: transmission }
        qbittorrent: { count: 4, client: qbittorrent }
        aria2: { count: 4, client: aria2 }
        libtorrent: { count: 5, client: libtorrent }
      content.0.seeders: [peer-21]
repeats: 5

cluster:
  bootstrap: 1
  peers: 21
  # Starting 22 containers at once can stall a small computer.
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
