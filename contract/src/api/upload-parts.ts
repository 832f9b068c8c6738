/** Max bytes in one part of an upload. */
export const maxUploadPartBytes = 3 * 2 ** 20;
