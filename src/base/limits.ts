/**
 * The limits that a user can run into, and those that follow from them. What only tunes one part is
 * beside that part.
 */

const mebibyte = 1024 * 1024;

/** An LMDB key may have 1,978 bytes. */
export const keyBytesMax = 1_024;
/** JSON is measured as JSON text. */
export const valueBytesMax = mebibyte;
/** The longest life of a value that expires: ten years of 365 days. */
export const ttlMsMax = 3_650 * 86_400_000;

/** How long a call waits that names no time. */
export const timeoutMsDefault = 2_000;
/** The longest that a call may wait. */
export const timeoutMsMax = 30_000;
/**
 * After this long no request is under way any more that was there before: the longest deadline, and
 * a second for clocks that run at different speeds. Healing counts on it.
 */
export const requestLifeMsMax = timeoutMsMax + 1_000;

/** For how long after a conditional write was made the vote of a single replica may decide on it. */
export const decisiveMsMax = 1_000;

/** How many client requests a node coordinates at once, and how many bytes they may take. */
export const requestsInFlightMax = 8_192;
export const requestBytesInFlightMax = 64 * mebibyte;
/** How many bytes the values may take that were read for them. */
export const readBytesInFlightMax = 64 * mebibyte;

/** How many calls of one pipeline may be taken and not answered. */
export const pipelineCallsMax = requestsInFlightMax / 2;
/** How many bytes those calls and their answers may take, the answers to come by their estimate. */
export const pipelineBytesMax = 16 * mebibyte;

/** How much may wait until clients take it. */
export const responseQuotaBytesMax = 256 * mebibyte;

/** The largest gRPC message, either way: any valid request fits. */
export const messageBytesMax = 4 * mebibyte;
/** How much longer JSON may be as protobuf's Value than as text: `1,` becomes 13 bytes. */
export const jsonGrowth = 7;

/** The largest request of a client: an answer that carries its value back is a little larger. */
export const requestBytesMax = messageBytesMax - 64 * 1024;
/** How many calls one connection may have open. */
export const streamsPerConnectionMax = 256;

/** How many requests to one peer may be open at once, and how many bytes they may take. */
export const linkRequestsMax = 8_192;
export const linkBytesMax = 32 * mebibyte;
/** A message between nodes carries at most this much, or one item. */
export const frameBytesMax = mebibyte;

/** Node's timers count up to 2^31 ms, and end at once if they are told more. */
export const timerMsMax = 2 ** 31 - 1;
