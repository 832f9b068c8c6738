"""Adds 50 numbers per second to a set in Redis, and counts the acknowledged ones that Redis no longer has.

Like most Redis libraries, it asks the sentinels for the primary only after an error.
"""
import itertools
import json
import os
import random
import socket
import time


class Redis:
    def __init__(self, host, port):
        self.file = socket.create_connection((host, port), timeout=0.5).makefile('rw', newline='\r\n')

    def ask(self, command):
        print(command, file=self.file, flush=True)
        return self.read()

    def read(self):
        line = self.file.readline().strip()
        if not line or line[0] == '-':
            raise ConnectionError(line)
        if line[0] == '*':
            return [self.read() for _ in range(int(line[1:]))]
        return self.file.readline().strip() if line[0] == '$' else line[1:]


numbers = itertools.count()
acknowledged = set()
primaries = []
while True:
    try:
        sentinel = Redis(random.choice(os.environ['SKEP_PEERS_SENTINEL'].split()), 26379)
        address, port = sentinel.ask('SENTINEL get-master-addr-by-name store')
        primary = Redis(address, port)
        lost = len(acknowledged - set(primary.ask('SMEMBERS numbers')))
        while True:
            number = str(next(numbers))
            primary.ask(f'SADD numbers {number}')
            acknowledged.add(number)
            if primaries[-1:] != [address]:
                primaries.append(address)
                print(json.dumps({'event': f'writes to {socket.getfqdn(address)}, which lacks {lost} earlier writes'}))
            metrics = {'acknowledged': len(acknowledged), 'lost': lost, 'failovers': len(primaries) - 1}
            print(json.dumps({'metrics': metrics}))
            time.sleep(0.02)
    except OSError as error:
        print('cannot write:', error)
        time.sleep(0.2)
