import { useRef, useState } from 'preact/hooks';
import { formatBytes } from './format.ts';
import { indentJson } from './json-text.ts';
import type { KeyResponse } from './key-call.ts';

const shownCharactersMax = 4_000;
const shownBytesMax = 64;

/** Renders a value as text, JSON, an image, or a hex dump. */
export function KeyValue({ answer }: { readonly answer: KeyResponse }) {
  const { found, value = '', rawValue, valueIsJson } = answer;
  if (!found) return null;
  if (rawValue !== undefined) return <Bytes base64={rawValue} />;
  return <Text text={valueIsJson ? indentJson(value) : value} />;
}

function Text({ text }: { readonly text: string }) {
  if (text === '') return <p class="faint">empty string</p>;
  return (
    <Excerpt
      length={text.length}
      shownMax={shownCharactersMax}
      size={new Blob([text]).size}
      format={(length) => text.slice(0, length)}
    />
  );
}

interface ExcerptProps {
  readonly length: number;
  readonly shownMax: number;
  /** The size of the value in bytes. */
  readonly size: number;
  /** Formats the given length from the start of the value. */
  readonly format: (length: number) => string;
}

/** Shows the start of a long value, and all of it on request. */
function Excerpt({ length, shownMax, size, format }: ExcerptProps) {
  const [isExpanded, setExpanded] = useState(false);
  const block = useRef<HTMLPreElement>(null);
  const expand = () => {
    block.current?.focus();
    setExpanded(true);
  };
  return (
    <>
      <pre
        ref={block}
        tabIndex={length > shownMax ? 0 : undefined}
        class={isExpanded ? 'expanded' : ''}
      >
        {format(isExpanded ? length : shownMax)}
      </pre>
      {length > shownMax && !isExpanded && (
        <p class="faint">
          truncated from {formatBytes(size)}
          <button type="button" class="plain" onClick={expand}>
            Show all
          </button>
        </p>
      )}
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
  const format = (shown: number) =>
    Array.from(atob(base64.slice(0, Math.ceil(shown / 3) * 4)).slice(0, shown), (char) =>
      char.charCodeAt(0).toString(16).padStart(2, '0'),
    ).join(' ');
  return (
    <>
      <Excerpt length={length} shownMax={shownBytesMax} size={length} format={format} />
      {length <= shownBytesMax && <p class="faint">{size}</p>}
    </>
  );
}
