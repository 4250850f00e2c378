package main

import (
	"os"
	"syscall"
)

func main() {
	if len(os.Args) > 1 {
		print("one")
	}
	if len(os.Args) > 2 {
		print("two")
		print("three")
	}
	_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
}
