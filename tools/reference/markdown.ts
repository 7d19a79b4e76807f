/** Markdown building blocks for the generated reference. */

/** Escapes characters that Markdown would interpret, except inside code spans. */
export function prose(text: string): string {
  return text.replace(/`[^`]*`|[<*\\]/g, (found) => (found.length > 1 ? found : `\\${found}`));
}

export function code(text: string): string {
  return `\`${text}\``;
}

/** A fenced code block, or nothing for empty text. */
export function fence(language: string, text: string): string {
  return text && `\`\`\`${language}\n${text}\n\`\`\``;
}

/** A link to a heading on the same page. */
export function headingLink(heading: string): string {
  const anchor = heading
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-');
  return `[${heading}](#${anchor})`;
}

/** A table, or nothing if there are no rows. */
export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '';
  const cell = (text: string): string => prose(text).replaceAll('|', '\\|').replace(/\s+/g, ' ');
  return [header, header.map(() => '---'), ...rows]
    .map((row) => `| ${row.map(cell).join(' | ')} |`)
    .join('\n');
}

/** A whole page. @param source the folder to edit instead of the page. */
export function page(title: string, source: string, blocks: readonly string[]): string {
  const notice = `<!-- Generated from ${source} by "npm run docs". Do not edit. -->`;
  return `${[`# ${title}`, notice, ...blocks].filter(Boolean).join('\n\n')}\n`;
}
