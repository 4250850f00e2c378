//go:build scenarios

package product

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/atrest"
)

const diskBytes = 2 << 30

// host is a machine with its disks.
type host struct {
	w    *world
	name string
	// port is its place in the network; nil on loopback.
	port    *machines.Machine
	machine *server.Machine
	// disks are symbolic links in the machine's folder, so that a disk can be swapped while it stays mounted.
	disks []string
	// rootKey is nil if the disks are plain.
	rootKey *atrest.RootKey
	// lostFlag is the flag with which the machine has last given up a disk.
	lostFlag string
	started  server.Started
	gateway  *s3test.Client
}

func (w *world) newHost(prefix string, disks int) *host {
	h := &host{w: w, name: fmt.Sprint(strings.ToLower(prefix), w.next())}
	if w.network != nil {
		var err error
		h.port, err = w.network.Add(h.name)
		w.must(err)
	}
	h.machine = server.NewMachine(w.t, cmp.Or(w.release, *binary), h.port)
	for range disks {
		h.addDisk()
	}
	if w.isEncrypted {
		h.setRootKey(atrest.NewRootKey())
	}
	return h
}

// setRootKey makes the server encrypt its disks. The key comes from a command, because its file may be on their device.
func (h *host) setRootKey(key *atrest.RootKey) {
	h.rootKey = key
	h.write("root.key", key.Text())
	for _, command := range []string{"SERVER", "METASERVER", "HEAL", "CLUSTER_LAST_RESORT"} {
		h.machine.Env = append(h.machine.Env, "ASHLAR_"+command+"_ROOT_KEY_COMMAND=cat root.key")
	}
}

func (h *host) addDisk() {
	disk := fmt.Sprint("disk", h.w.next())
	h.disks = append(h.disks, disk)
	h.mountDisk(disk)
}

// mountDisk makes an empty disk. It is a file system of its own if possible, because `status` counts those.
func (h *host) mountDisk(disk string) {
	dir := h.path(fmt.Sprint("device", h.w.next()))
	h.w.must(os.Mkdir(dir, 0o700))
	if h.port != nil {
		mounted, err := machines.NewDisk(dir, diskBytes)
		h.w.must(err)
		h.w.t.Cleanup(func() {
			h.machine.Kill()
			_ = mounted.Discard()
		})
	}
	h.w.must(os.Symlink(dir, h.path(disk)))
}

// replaceDisks puts empty disks in the place of these, and returns where these are now.
func (h *host) replaceDisks(disks ...string) (folders []string) {
	for _, disk := range disks {
		h.w.note("%s: %s is taken out", h.name, disk)
		folder, err := os.Readlink(h.path(disk))
		h.w.must(err)
		h.w.must(os.Remove(h.path(disk)))
		h.mountDisk(disk)
		folders = append(folders, folder)
	}
	return folders
}

// insertDisk puts the disk at folder in the place of one.
func (h *host) insertDisk(disk, folder string) {
	h.w.must(os.Remove(h.path(disk)))
	h.w.must(os.Symlink(folder, h.path(disk)))
}

func (h *host) path(names ...string) string {
	return filepath.Join(h.machine.Dir, filepath.Join(names...))
}

// write makes a file in the machine's folder, and returns its path.
func (h *host) write(name, text string) string {
	h.w.must(os.MkdirAll(filepath.Dir(h.path(name)), 0o700))
	h.w.must(os.WriteFile(h.path(name), []byte(text), 0o600))
	return h.path(name)
}

// line returns the arguments of the server. It has no cache, which would hide lost blocks.
func (h *host) line(flags ...string) []string {
	line := slices.Concat(h.disks, []string{"--zone", h.name, "--no-console", "--cache", "0", "--log-level", "warn"}, flags)
	if h.port != nil {
		line = append(line, "--listen", h.port.Address, "--allow-http")
	}
	return line
}

func (h *host) launch(flags ...string) {
	h.w.note("%s at %s: ashlar server %s", h.name, h.machine.Address, strings.Join(slices.Concat(h.disks, flags), " "))
	h.machine.Launch(h.line(flags...)...)
}

func (h *host) serves() bool {
	return h.machine.IsRunning() && strings.HasSuffix(h.machine.Output(), "\n")
}

// awaitOutcome waits until the server serves or has ended, and reports whether it serves.
func (h *host) awaitOutcome() bool {
	wait.For(func() bool { return h.serves() || !h.machine.IsRunning() })
	return h.serves()
}

func (h *host) await() {
	if !h.awaitOutcome() {
		h.w.fail("%s does not start: %s", h.name, h.logTail())
	}
	h.connect()
}

// connect is for a server that has printed its addresses.
func (h *host) connect() {
	h.started = h.machine.Await()
	h.started.Endpoint = strings.Replace(h.started.Endpoint, "https:", "http:", 1)
	h.gateway = h.machine.S3(h.started, s3.OneKey{})
}

func (h *host) start(flags ...string) {
	h.launch(flags...)
	h.await()
}

func (h *host) logTail() string {
	const most = 700
	log := strings.Join(strings.Fields(h.machine.Log()), " ")
	return log[max(0, len(log)-most):]
}

// command returns an `ashlar` command with the machine's login.
func (h *host) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, *binary, slices.Concat(args, []string{"-o", "json", "--connect-timeout", "1m"})...)
	cmd.Dir, cmd.Env = h.machine.Dir, h.machine.Env
	cluster.EndWithTest(cmd)
	return cmd
}

func killAll(hosts []*host) {
	for _, h := range hosts {
		h.machine.Kill()
	}
}

// startAll starts the machines together, because each may need the others for a quorum.
func startAll(hosts []*host) {
	for _, h := range hosts {
		h.launch()
	}
	for _, h := range hosts {
		h.await()
	}
}
