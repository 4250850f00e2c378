//go:build !race

package tier

// Raced reports whether this program was built with the race detector.
const Raced = false
