package featurelevel

// InactiveKeys is the level from which a key without a user can be inactive.
const InactiveKeys = 11

// SourceMemory is the level from which a cluster remembers what setup files and imports have declared.
const SourceMemory = 11
