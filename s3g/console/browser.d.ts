// The APIs of browsers that the console uses and TypeScript 4.8 does not know.

interface Array<T> {
  findLast(predicate: (value: T) => unknown): T | undefined;
}

interface URLSearchParams {
  readonly size: number;
}

interface Window {
  trustedTypes?: {
    // A policy really returns TrustedHTML, but TypeScript's DOMParser accepts only strings.
    createPolicy(name: string, rules: { createHTML(text: string): string }): { createHTML(text: string): string };
  };
}

declare class DecompressionStream extends TransformStream<Uint8Array, Uint8Array> {
  constructor(format: 'gzip');
}
