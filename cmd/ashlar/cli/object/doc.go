// Package object has the commands that list, transfer and change objects, such as `ashlar ls` and `ashlar put`.
// Package transfer does the copying.
package object
