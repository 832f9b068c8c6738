/** The RC4 stream cipher. It is broken as a cipher, but message stream encryption knows no other. */
export class Rc4 {
  readonly #state = Uint8Array.from({ length: 256 }, (_, index) => index);
  #i = 0;
  #j = 0;

  constructor(key: Uint8Array) {
    const state = this.#state;
    for (let i = 0, j = 0; i < 256; i++) {
      j = (j + state[i]! + key[i % key.length]!) & 255;
      [state[i], state[j]] = [state[j]!, state[i]!];
    }
  }

  /** Encrypts or decrypts the next bytes of the stream into `output`. */
  apply(input: Uint8Array, output: Uint8Array = new Uint8Array(input.length)): Uint8Array {
    const state = this.#state;
    let [i, j] = [this.#i, this.#j];
    for (let at = 0; at < input.length; at++) {
      i = (i + 1) & 255;
      const first = state[i]!;
      j = (j + first) & 255;
      const second = state[j]!;
      state[i] = second;
      state[j] = first;
      output[at] = input[at]! ^ state[(first + second) & 255]!;
    }
    [this.#i, this.#j] = [i, j];
    return output;
  }
}
