package featurelevel

// InactiveKeys is the level from which a key without a user can be inactive.
const InactiveKeys = 11
