// Package bench measures a cluster or any S3 endpoint and, in the same run, the machine
// below it. So each figure can be compared with what the machine can do.
//
// This layer may import the layers from setup down.
//
// A run is a list of measurements. Each one starts a number of workers that repeat one
// operation (see Ops) for a while, and counts operations, bytes
// and latencies. Before and after, it reads the CPU time of this process and of the
// servers whose process ids it knows.
//
// Limits are baseline measurements without Ashlar: the same three files per block written durably in the simplest way,
// fasthttp serving from memory over loopback, BLAKE3, zstd, and the log store.
//
// Invariants. Each latency covers the whole operation, and all of them are counted in a
// histogram of fixed size whose buckets are at most 2 % wide. Data is generated before
// the clock starts, from a seed that is printed. Ratios compare only results of the same
// run. A failed operation ends the measurement with its error, so a figure never hides
// failures. A run writes only below a random prefix, and deletes only names that it has
// put itself.
package bench
