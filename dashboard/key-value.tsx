import { formatBytes } from './format.ts';
import { indentJson } from './json-text.ts';
import type { KeyResponse } from './key-call.ts';

const shownCharactersMax = 4_000;
const shownBytesMax = 64;

/** Renders a value as text, JSON, an image, or a hex dump of its first bytes. */
export function KeyValue({ answer }: { readonly answer: KeyResponse }) {
  const { found, value = '', rawValue, valueIsJson } = answer;
  if (!found) return null;
  if (rawValue !== undefined) return <Bytes base64={rawValue} />;
  return <Text text={valueIsJson ? indentJson(value) : value} />;
}

function Text({ text }: { readonly text: string }) {
  if (text === '') return <p class="faint">empty string</p>;
  const isLong = text.length > shownCharactersMax;
  return (
    <>
      <pre>{text.slice(0, shownCharactersMax)}</pre>
      {isLong && <p class="faint">truncated from {formatBytes(new Blob([text]).size)}</p>}
    </>
  );
}

/** The magic bytes of image formats, in base64. */
const imageSignatures = {
  '/9j/': 'jpeg',
  iVBORw0KGgo: 'png',
  R0lGOD: 'gif',
  UklGR: 'webp',
} as const;

function Bytes({ base64 }: { readonly base64: string }) {
  const [, type] =
    Object.entries(imageSignatures).find(([start]) => base64.startsWith(start)) ?? [];
  const length = (base64.length * 3) / 4 - (/=*$/.exec(base64)?.[0].length ?? 0);
  const size = formatBytes(length);
  // Other formats, such as WAV, also start with RIFF.
  const isOtherRiff = type === 'webp' && !atob(base64.slice(0, 16)).endsWith('WEBP');
  if (type !== undefined && !isOtherRiff) {
    return <img src={`data:image/${type};base64,${base64}`} alt={`The value, ${size}`} />;
  }
  const first = atob(base64.slice(0, Math.ceil(shownBytesMax / 3) * 4)).slice(0, shownBytesMax);
  const hex = [...first].map((char) => char.charCodeAt(0).toString(16).padStart(2, '0')).join(' ');
  return (
    <>
      <pre>{hex}</pre>
      <p class="faint">{length > shownBytesMax ? `truncated from ${size}` : size}</p>
    </>
  );
}
