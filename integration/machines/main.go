package machines

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
)

// stage is the environment variable that tells a process its role: the process that was
// started first (unset), the trial, or the one that runs the tests.
const (
	stage  = "ASHLAR_MACHINES"
	trial  = "trial"
	inside = "inside"
)

// tools are the commands that create machines.
var tools = []string{"ip", "nft", "tc", "nsenter", "mount", "umount"}

// MissingNotice begins the line in which Main says why machines cannot be created.
const MissingNotice = "no machines of our own:"

// errMissing says why this system cannot create machines. It is nil if it can.
var errMissing = errors.New("machines.Main did not run")

// Missing returns why New fails on this system, or nil if it works.
func Missing() error { return errMissing }

// Main runs the tests where machines can be created and returns the exit code. Call it
// first in TestMain. If machines cannot be created, it prints the reason to standard
// error and calls run in this process.
func Main(run func() int) int {
	switch os.Getenv(stage) {
	case inside:
		if errMissing = prepareNamespaces(); errMissing != nil {
			fmt.Fprintln(os.Stderr, "machines:", errMissing)
			return 1
		}
		return run()
	case trial:
		if err := tryEverything(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return 0
	}
	if errMissing = tryMachines(); errMissing != nil {
		fmt.Fprintln(os.Stderr, MissingNotice, errMissing)
		return run()
	}
	return runInside(inside)
}

// tryMachines tries to create machines and returns the error.
func tryMachines() error {
	if runtime.GOOS != "linux" {
		return errors.New("only Linux has namespaces")
	}
	if os.Geteuid() != 0 {
		return errors.New("namespaces need root")
	}
	for _, tool := range tools {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("the command %s is not installed", tool)
		}
	}
	cmd := commandInNamespaces(trial)
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(text)))
	}
	return nil
}

// commandInNamespaces prepares this program to run again in new namespaces.
func commandInNamespaces(as string) *exec.Cmd {
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Args[0] = os.Args[0]
	cmd.Env = append(os.Environ(), stage+"="+as)
	cmd.SysProcAttr = newNamespaces()
	return cmd
}

// runInside runs this program in the namespaces and returns its exit code, which for a signal is that of a shell.
// It passes signals on, so that a timeout prints the stacks of the tests.
func runInside(as string) int {
	// The kernel sends the death signal when the starting thread ends, not the process.
	runtime.LockOSThread()
	cmd := commandInNamespaces(as)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT)
	if err := cmd.Start(); err != nil {
		fmt.Fprintln(os.Stderr, "machines:", err)
		return 1
	}
	go func() {
		for s := range signals {
			_ = cmd.Process.Signal(s)
		}
	}()
	err := cmd.Wait()
	if code := cmd.ProcessState.ExitCode(); code >= 0 {
		return code
	}
	fmt.Fprintln(os.Stderr, "machines:", err)
	return 128 + int(cmd.ProcessState.Sys().(syscall.WaitStatus).Signal())
}

// prepareNamespaces makes mounts and the machines' names private, and turns on loopback.
func prepareNamespaces() error {
	const names = "/run/netns"
	if err := os.MkdirAll(names, 0o755); err != nil {
		return err
	}
	for _, line := range []string{
		"mount --make-rprivate /",
		"mount -t tmpfs none " + names,
		"ip link set lo up",
	} {
		if err := runCommand(line); err != nil {
			return err
		}
	}
	return nil
}

// tryEverything creates two machines and uses every operation on them.
func tryEverything() error {
	if err := prepareNamespaces(); err != nil {
		return err
	}
	n, err := New()
	if err != nil {
		return err
	}
	defer func() { _ = n.Close() }()
	a, err := n.Add("a")
	if err != nil {
		return err
	}
	b, err := n.Add("b")
	if err != nil {
		return err
	}
	return errors.Join(n.Cut(a, b), n.Cut(b, n.Here()), n.LosePackets(a, 30), n.LimitRate(a, 1_000_000), n.Heal())
}

// runCommand runs one command line, split at spaces.
func runCommand(line string) error {
	words := strings.Fields(line)
	if text, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", line, err, strings.TrimSpace(string(text)))
	}
	return nil
}
