//go:build !unix

package notify

import "os/exec"

func cancelWithChildren(*exec.Cmd) {}
