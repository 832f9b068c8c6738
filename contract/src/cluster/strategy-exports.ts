/**
 * Turns a strategy's module into a script that sets `skepDefault`, because a sandbox cannot load a module. Every
 * line keeps its number. An export must begin a line or follow a semicolon.
 */
export const withoutExports = (code: string): string =>
  code
    .replace(/(?<=(?:^|;)[ \t]*)export(\s+)default\b/gm, 'skepDefault$1=')
    .replace(/(?<=(?:^|;)[ \t]*)export(?=\s+(?:const|let|var|async|function|class)\b)/gm, '');
