/** Max bytes in one part of an upload. */
export const MAX_UPLOAD_PART_BYTES = 3 * 2 ** 20;
