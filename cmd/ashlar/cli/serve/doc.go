// Package serve has the commands that run servers, such as `ashlar server`, `ashlar s3` and `ashlar console`.
// They turn flags into a configuration, print the addresses, and run until a signal stops them.
package serve
