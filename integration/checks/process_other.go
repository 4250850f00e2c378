//go:build !linux

package main

import "os/exec"

// endWithRunner does nothing here: only the command's own process ends with its context.
func endWithRunner(*exec.Cmd) {}
