// Package object has the commands that list, transfer and change objects, such as `ashlar ls` and `ashlar put`.
// Packages transfer and prefixjob do the work.
package object
