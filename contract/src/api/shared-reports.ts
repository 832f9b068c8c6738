/**
 * The agents of one process send their reports on one connection. These lines take the place of the HTTP messages of the
 * endpoint `report`. The body is JSON, and no other field has a space.
 */

export type ReportLine = Record<'cluster' | 'token' | 'lamport' | 'body', string>;
/** `lamport` is empty if the control API has refused the token. */
export type AnswerLine = Record<'status' | 'lamport' | 'body', string>;

/** The path of that connection's socket file, beside the one for HTTP. */
export const reportSocketOf = (apiSocket: string): string => `${apiSocket}.reports`;

export const formatReportLine = ({ cluster, token, lamport, body }: ReportLine): string =>
  `${cluster} ${token} ${lamport} ${body}`;

export const formatAnswerLine = ({ status, lamport, body }: AnswerLine): string =>
  `${status} ${lamport} ${body}`;

/** A missing field is empty. */
export function parseReportLine(line: string): ReportLine {
  const [head = '', cluster = '', token = '', lamport = ''] = /^(\S*) (\S*) (\S*) /.exec(line) ?? [];
  return { cluster, token, lamport, body: line.slice(head.length) };
}

export function parseAnswerLine(line: string): AnswerLine {
  const [head = '', status = '', lamport = ''] = /^(\S*) (\S*) /.exec(line) ?? [];
  return { status, lamport, body: line.slice(head.length) };
}
