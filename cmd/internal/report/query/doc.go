// Package query reads search conditions and points in time as users write them, and plans a restore to such a point.
// The command and the console both use it, so they accept the same sizes, ages, patterns and dates.
package query
