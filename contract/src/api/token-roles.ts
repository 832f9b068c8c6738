/** The roles of tokens. The dashboard imports this file, so it has no schemas. */

/** Each role may do all that the earlier ones may. */
export const tokenRoles = ['viewer', 'operator', 'admin'] as const;
export type TokenRole = (typeof tokenRoles)[number];

export const roleRights: Record<TokenRole, string> = {
  viewer: 'read, but no secret',
  operator:
    'also stop, start and redeploy nodes with their disks, cancel an update, and read the audit record',
  admin: 'do everything, such as run code, read the files of a node, change a spec and delete data',
};

export const isTokenRole = (text: string): text is TokenRole => tokenRoles.includes(text as TokenRole);

export const hasRole = (own: TokenRole, needed: TokenRole): boolean =>
  tokenRoles.indexOf(own) >= tokenRoles.indexOf(needed);
