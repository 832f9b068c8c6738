/** The sending half of a uTP connection: it cuts bytes into packets, and resends the lost ones. */
import { ByteQueue } from './byte-queue.ts';
import { Ledbat } from './ledbat.ts';
import { DATA, distance, FIN, MAX_PAYLOAD_BYTES, noBytes, type Packet, SYN } from './packet.ts';

/** libtorrent drops a packet that is more than about 950 ahead of the last one in order. */
const MAX_UNACKED_PACKETS = 900;
/** A packet is lost when one that was sent this many transmissions later has arrived. */
const LOSS_DISTANCE = 3;

interface SentPacket {
  readonly type: number;
  readonly seq: number;
  readonly payload: Uint8Array;
  state: 'in-flight' | 'lost' | 'acked';
  isResent: boolean;
  sentMs: number;
  /** Counts all transmissions of the connection. Unlike `seq`, it also reveals the loss of a resent packet. */
  transmission: number;
}

export class Sender {
  readonly queue = new ByteQueue();
  nextSeq: number;
  /** Payload in the packets from the oldest unacknowledged one on. */
  unackedBytes = 0;
  /** Timeouts since the peer last acknowledged something. */
  timeouts = 0;
  /** When to call `onTimeout`. */
  deadlineMs = Infinity;
  readonly #transmit: (type: number, seq: number, payload: Uint8Array) => void;
  readonly #congestion = new Ledbat();
  /** Consecutive packets, from the oldest unacknowledged one on. */
  readonly #sent: SentPacket[] = [];
  #flightBytes = 0;
  #lostCount = 0;
  #peerWindowBytes = 0;
  #isWindowFull = false;
  #fin: 'none' | 'queued' | 'sent' = 'none';
  #transmissions = 0;
  #lastSentMs = 0;
  #latestAcked = 0;
  /** Losses up to this transmission belong to a congestion event that has already reduced the window. */
  #recoveryEnd = 0;

  constructor(firstSeq: number, transmit: (type: number, seq: number, payload: Uint8Array) => void) {
    this.nextSeq = firstSeq;
    this.#transmit = transmit;
  }

  get hasSentFin(): boolean {
    return this.#fin === 'sent';
  }

  /** Whether the peer has acknowledged all data and the FIN. */
  get isFinished(): boolean {
    return this.hasSentFin && this.#sent.length === 0;
  }

  sendSyn(nowMs: number): void {
    this.#sendNew(nowMs, SYN, 0);
  }

  /** Queues a FIN behind the data. */
  end(): void {
    if (this.#fin === 'none') this.#fin = 'queued';
  }

  /** Sends as much as the congestion window and the peer's window allow, lost packets first. */
  pump(nowMs: number): void {
    const { queue } = this;
    if (this.#sent.length === 0 && nowMs - this.#lastSentMs > this.#congestion.timeoutMs)
      this.#congestion.onIdle();
    for (let at = 0; this.#lostCount > 0; at++) {
      const packet = this.#sent[at]!;
      if (packet.state !== 'lost') continue;
      if (!this.#fits(packet.payload.length)) return;
      this.#lostCount--;
      packet.isResent = true;
      this.#send(nowMs, packet);
    }
    this.#isWindowFull = false;
    while (queue.length > 0 && this.#sent.length < MAX_UNACKED_PACKETS) {
      const length = Math.min(queue.length, MAX_PAYLOAD_BYTES, this.#peerWindowBytes);
      if (length === 0 || this.#flightBytes + length > this.#peerWindowBytes || !this.#fits(length)) break;
      this.#sendNew(nowMs, DATA, length);
    }
    if (queue.length > 0) this.#startTimer(nowMs);
    else if (this.#fin === 'queued') {
      this.#fin = 'sent';
      this.#sendNew(nowMs, FIN, 0);
    }
  }

  /** Whether `ack` names a packet that we have sent recently. A forger who cannot see our packets must guess it. */
  isPlausible(ack: number): boolean {
    const age = distance(ack, this.nextSeq);
    return age > 0 && age <= this.#sent.length + MAX_UNACKED_PACKETS;
  }

  /** Applies the acknowledgements of a plausible packet. Returns whether it acknowledged anything new. */
  onAck(nowMs: number, { ack, selectiveAck, windowBytes, timestampDifference }: Packet): boolean {
    const sent = this.#sent;
    const count = sent.length + 1 - distance(ack, this.nextSeq);
    // A later packet has overtaken this one.
    if (count < 0) return false;
    this.#peerWindowBytes = windowBytes;
    // The peer is alive, and only waits for its reader.
    if (windowBytes === 0) this.timeouts = 0;
    const arrived = sent.splice(0, count);
    for (const { payload } of arrived) this.unackedBytes -= payload.length;
    for (let bit = 0; bit < 8 * selectiveAck.length && bit + 1 < sent.length; bit++)
      if (selectiveAck[bit >> 3]! & (1 << (bit & 7))) arrived.push(sent[bit + 1]!);
    const fresh = arrived.filter(({ state }) => state !== 'acked');
    if (fresh.length === 0) return false;

    let ackedBytes = 0;
    let roundTripMs: number | undefined;
    for (const packet of fresh) {
      const ageMs = nowMs - packet.sentMs;
      ackedBytes += packet.payload.length;
      if (packet.state === 'lost') this.#lostCount--;
      else this.#flightBytes -= packet.payload.length;
      packet.state = 'acked';
      if (!packet.isResent) roundTripMs = ageMs;
      // An acknowledgement that comes sooner than a round trip is for the earlier copy.
      if (!packet.isResent || ageMs >= this.#congestion.minRoundTripMs)
        this.#latestAcked = Math.max(this.#latestAcked, packet.transmission);
    }
    const feedback = {
      ackedBytes,
      roundTripMs,
      delaySample: timestampDifference,
      isWindowFull: this.#isWindowFull,
    };
    this.#congestion.onAck(nowMs, feedback);
    if (selectiveAck.length > 0) this.#findLosses(nowMs);
    this.timeouts = 0;
    this.deadlineMs = Infinity;
    if (sent.length > 0) this.#startTimer(nowMs);
    return true;
  }

  /** Resends the oldest packet, and doubles the timeout. */
  onTimeout(nowMs: number): void {
    this.timeouts++;
    this.deadlineMs = Infinity;
    // The peer's window is closed. One byte makes it answer, in case its window update was lost.
    if (this.#sent.length === 0) this.#sendNew(nowMs, DATA, 1);
    else {
      this.#congestion.onTimeout();
      this.#recoveryEnd = this.#transmissions;
      for (const packet of this.#sent) if (packet.state === 'in-flight') this.#markLost(packet);
      this.pump(nowMs);
      // A peer that contradicts its selective acknowledgements leaves nothing to resend. It must still time out.
      this.#startTimer(nowMs);
    }
  }

  #findLosses(nowMs: number): void {
    // A small window has too few packets to reach `LOSS_DISTANCE`, so an overdue packet is lost too.
    const overdueMs = nowMs - 1.25 * this.#congestion.roundTripMs;
    for (const packet of this.#sent) {
      const behind = this.#latestAcked - packet.transmission;
      if (packet.state !== 'in-flight' || behind < (packet.sentMs < overdueMs ? 1 : LOSS_DISTANCE)) continue;
      this.#markLost(packet);
      if (packet.transmission <= this.#recoveryEnd) continue;
      this.#recoveryEnd = this.#transmissions;
      this.#congestion.onLoss();
    }
  }

  #markLost(packet: SentPacket): void {
    packet.state = 'lost';
    this.#lostCount++;
    this.#flightBytes -= packet.payload.length;
  }

  #fits(length: number): boolean {
    this.#isWindowFull = this.#flightBytes + length > this.#congestion.windowBytes;
    return !this.#isWindowFull;
  }

  #sendNew(nowMs: number, type: number, length: number): void {
    const payload = length === 0 ? noBytes : this.queue.peek(length);
    this.queue.drop(length);
    // A running timer was for a probe of the peer's window.
    if (this.#sent.length === 0) this.deadlineMs = Infinity;
    const seq = this.nextSeq;
    const packet: SentPacket = {
      type,
      seq,
      payload,
      state: 'lost',
      isResent: false,
      sentMs: 0,
      transmission: 0,
    };
    this.nextSeq = (seq + 1) & 0xffff;
    this.unackedBytes += length;
    this.#sent.push(packet);
    this.#send(nowMs, packet);
  }

  #send(nowMs: number, packet: SentPacket): void {
    packet.state = 'in-flight';
    packet.sentMs = nowMs;
    packet.transmission = ++this.#transmissions;
    this.#lastSentMs = nowMs;
    this.#flightBytes += packet.payload.length;
    this.#startTimer(nowMs);
    this.#transmit(packet.type, packet.seq, packet.payload);
  }

  #startTimer(nowMs: number): void {
    if (this.deadlineMs === Infinity)
      this.deadlineMs = nowMs + this.#congestion.timeoutMs * (1 << this.timeouts);
  }
}
