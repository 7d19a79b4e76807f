/** Raw HTTP/2 frames (RFC 9113), for client behaviour that no library produces. */

type Headers = Readonly<Record<string, string>>;

export function frame(type: number, flags: number, streamId: number, payload: Uint8Array): Buffer {
  const head = Buffer.of(0, 0, 0, type, flags, 0, 0, 0, 0);
  head.writeUInt32BE(streamId, 5);
  head.writeUIntBE(payload.length, 0, 3);
  return Buffer.concat([head, payload]);
}

/** Opens a stream. Names and values are HPACK literals of at most 126 bytes. */
export function headersFrame(streamId: number, headers: Headers): Buffer {
  const literal = (text: string): Buffer => Buffer.of(text.length, ...Buffer.from(text));
  const fields = Object.entries({ ':scheme': 'http', ':authority': 'localhost', ...headers });
  const block = fields.flatMap(([name, value]) => [Buffer.of(0), literal(name), literal(value)]);
  return frame(1, 4, streamId, Buffer.concat(block));
}

/** The connection preface, then the headers and first data of stream 1, without END_STREAM. */
export function http2Beginning(headers: Headers, data: Uint8Array = Buffer.of()): Buffer {
  return Buffer.concat([
    Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
    frame(4, 0, 0, Buffer.of()),
    headersFrame(1, headers),
    frame(0, 0, 1, data),
  ]);
}
