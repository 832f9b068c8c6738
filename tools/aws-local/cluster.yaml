name: lab
bootstrap: 3
peers: 0
