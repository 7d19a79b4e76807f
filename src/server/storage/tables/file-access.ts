/**
 * The file operations that storage needs, so that the simulator can replace the operating system.
 * Failures are errors with an errno `code`. A new, renamed or removed entry is durable only after
 * {@link FileAccess.flushFolder}.
 */
export interface FileAccess {
  /** Whether O_DSYNC also flushes the drive's cache. On macOS it does not. */
  readonly isWriteThroughDurable: boolean;
  exists(path: string): boolean;
  /** Whether this user lacks permission to read or write an existing file. */
  isDenied(path: string): boolean;
  /** The size of a file in bytes; 0 if it does not exist. */
  size(path: string): number;
  /** The space of the file system that holds `path`. */
  space(path: string): FileSystemSpace;
  /** Returns a file's size and a folder's space without blocking the event loop. */
  measure(file: string, folder: string): Promise<FileSystemSpace & { readonly fileBytes: number }>;
  /** Identifies the file that a path names now, by device and inode; `undefined` if there is none. */
  identify(path: string): Promise<string | undefined>;
  list(folder: string): readonly string[];
  read(path: string): Uint8Array;
  /** Writes and fsyncs a whole file. With `wx`, fails if the file exists. */
  write(path: string, contents: Uint8Array, flag: 'w' | 'wx'): void;
  /** Appends zeros to a file, without an fsync. */
  extend(path: string, bytes: number): void;
  /** Opens an existing file for overwriting; with O_DSYNC if `isWriteThrough`. */
  open(path: string, isWriteThrough: boolean): OpenFile;
  rename(from: string, to: string): void;
  /** Removes a file if it exists. */
  remove(path: string): void;
  /** Like `mkdir -p`. */
  makeFolder(path: string): void;
  /** Fsyncs a directory, making its entries durable. */
  flushFolder(path: string): void;
}

export interface FileSystemSpace {
  readonly sizeBytes: number;
  readonly freeBytes: number;
  readonly blockBytes: number;
}

/** A file that is overwritten in place. Operations must not overlap. */
export interface OpenFile {
  /** Writes all of `bytes`, or rejects. */
  write(bytes: Uint8Array, position: number): Promise<void>;
  /** Makes earlier writes durable, like `fdatasync`. */
  flush(): Promise<void>;
  /** Waits for a running operation and closes the file. Later calls have no effect. */
  close(): Promise<void>;
}
