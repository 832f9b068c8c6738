/** For users of the library, who install only this package. Skep's own code imports `@skep/host`. */
export * from '@skep/host/timing';
