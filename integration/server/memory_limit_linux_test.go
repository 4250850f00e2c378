//go:build scenarios

package server

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

const limitMiB = 512

// memoryLimits has the commands that run a process within limitMiB. The kernel enforces the rlimit. The container's limit is
// only stated, in a mount namespace, and the test measures in place of the kernel.
var memoryLimits = map[string][]string{
	"ulimit": {"prlimit", "--data=" + strconv.Itoa(limitMiB<<20)},
	"container": {"unshare", "--mount", "sh", "-ec", `mount -t tmpfs tmpfs /sys/fs/cgroup; mkdir /sys/fs/cgroup/memory
		echo $0 | tee /sys/fs/cgroup/memory.max >/sys/fs/cgroup/memory/memory.limit_in_bytes; exec "$@"`, strconv.Itoa(limitMiB << 20)},
}

// TestLoadWithinMemoryLimit runs large transfers and small requests on a host with 32 CPUs, while clients without a key
// send unfinished requests to every port. With -v it prints the peak memory of each process.
func TestLoadWithinMemoryLimit(t *testing.T) {
	tier.Need(t, tier.Full)
	for limit, enter := range memoryLimits {
		for shape, start := range map[string]func(*limitedStore, int){"server": (*limitedStore).startServer, "roles": (*limitedStore).startRoles} {
			for _, disks := range []int{1, 12} {
				t.Run(fmt.Sprintf("%s/%s/%d", limit, shape, disks), func(t *testing.T) {
					if out, err := exec.Command(enter[0], append(enter[1:], "true")...).CombinedOutput(); err != nil {
						t.Skipf("%s: %v: %s", enter[0], err, out)
					}
					s := &limitedStore{t: t, enter: enter, processes: map[string]*Machine{}}
					start(s, disks)
					s.runLoad()
				})
			}
		}
	}
}

// limitedStore has processes that each have limitMiB.
type limitedStore struct {
	t         *testing.T
	enter     []string
	processes map[string]*Machine
	s3        *s3test.Client
	// webPorts are served by net/http, and rpcPorts by package rpc.
	webPorts, rpcPorts []floodedPort
}

type floodedPort struct {
	address string
	hasTLS  bool
	// formPath accepts a form or JSON without a key.
	formPath string
}

func (s *limitedStore) addProcess(name string) *Machine {
	m := NewMachine(s.t, ashlar, nil)
	m.enter, m.Env = s.enter, append(m.Env, "GOMAXPROCS=32")
	s.processes[name] = m
	return m
}

func (s *limitedStore) startServer(disks int) {
	m, base := s.addProcess("server"), cluster.ReserveBasePort(s.t)
	args := []string{"--base-port", strconv.Itoa(base)}
	at := func(offset int) string { return "127.0.0.1:" + strconv.Itoa(base+offset) }
	for disk := range disks {
		args = append(args, "disk"+strconv.Itoa(disk))
	}
	started := m.Start(args...)
	s.s3 = m.S3(started, started.Key())
	s.webPorts = []floodedPort{{at(80), false, "/films"}, {at(90), false, "/signin"}, {at(30), true, "/v1/admin/enroll"}}
	for meta := range min(disks, 3) {
		s.rpcPorts = append(s.rpcPorts, floodedPort{address: at(meta), hasTLS: true})
	}
	for disk := range min(disks, 10) {
		s.rpcPorts = append(s.rpcPorts, floodedPort{address: at(20 + disk), hasTLS: true})
	}
}

// startRoles starts a cluster without TLS, where anybody may send messages.
func (s *limitedStore) startRoles(disks int) {
	at, err := cluster.FreeAddresses(5)
	must(s.t, err)
	client, raft, admin, blocks, gateway := at[0], at[1], at[2], at[3], at[4]
	s.addProcess("metaserver").LaunchRole("metaserver", "--dir", "meta", "--bootstrap", "--redundancy", "1", "--quorum", "1",
		"--client-listen", client, "--raft-listen", raft, "--admin-listen", admin)
	args := []string{"--format", "--listen", blocks, "--metaservers", client}
	for disk := range disks {
		args = append(args, "--data", "disk"+strconv.Itoa(disk))
	}
	s.addProcess("blockserver").LaunchRole("blockserver", args...)
	m := s.addProcess("gateway")
	m.LaunchRole("s3", "--listen", gateway, "--endpoints", client, "-o", "json")
	started := m.Await()
	s.s3 = m.S3(started, started.Key())
	s.webPorts = []floodedPort{{gateway, false, "/films"}, {admin, false, "/v1/admin/enroll"}}
	s.rpcPorts = []floodedPort{{address: client}, {address: blocks}}
}

func (s *limitedStore) runLoad() {
	const uploaders, downloaders, smallClients, objectSize = 32, 32, 16, 8 << 20
	seed := rand.Uint64()
	s.t.Log("seed", seed)
	noise := make([]byte, objectSize+1<<20)
	for i, random := 0, rand.New(rand.NewPCG(seed, 0)); i < len(noise); i++ {
		noise[i] = byte(random.Uint32())
	}
	// Compressible content needs the encoders and decoders too.
	contents := [][]byte{noise, []byte(hex.EncodeToString(noise[:len(noise)/2]))}
	s.s3.Unsigned = true
	s.repeatUntilDone(http.MethodPut, "/films", nil)
	s.repeatUntilDone(http.MethodPut, "/films/first", noise[:objectSize])

	flooding, endFlood := context.WithCancel(s.t.Context())
	var clients sync.WaitGroup
	// Each client finishes at least two requests, and goes on until the flood has ended.
	run := func(count int, request func(client, round int)) {
		for client := range count {
			clients.Go(func() {
				for round := 0; round < 2 || flooding.Err() == nil && s.isRunning(); round++ {
					request(client, round)
				}
			})
		}
	}
	run(uploaders, func(client, round int) {
		from := (round*uploaders + client) % (1 << 20)
		s.repeatUntilDone(http.MethodPut, fmt.Sprint("/films/large", client), contents[client%2][from:from+objectSize])
	})
	run(downloaders, func(int, int) { s.repeatUntilDone(http.MethodGet, "/films/first", nil) })
	run(smallClients, func(client, round int) {
		from := round*smallClients + client
		s.repeatUntilDone(http.MethodPut, fmt.Sprint("/films/small", client), noise[from:from+(client+1)*20<<10])
	})
	s.floodAllPorts()
	endFlood()
	clients.Wait()
	for name, m := range s.processes {
		if !m.IsRunning() {
			_, cause, _ := strings.Cut(m.Log(), "fatal error")
			s.t.Fatalf("the %s has ended: %.200s", name, cause)
		}
		peak := cluster.PeakMiB(m.PID())
		s.t.Logf("%s: %d MiB", name, peak)
		if peak > limitMiB {
			s.t.Errorf("the %s has taken %d MiB", name, peak)
		}
	}
}

// isRunning reports whether all processes run within their limit.
func (s *limitedStore) isRunning() bool {
	for _, m := range s.processes {
		if !m.IsRunning() || cluster.PeakMiB(m.PID()) > limitMiB {
			return false
		}
	}
	return true
}

// repeatUntilDone retries as S3 clients do, because a full server may refuse a request or close a connection.
func (s *limitedStore) repeatUntilDone(method, path string, body []byte) {
	var failure error
	isDone := func() bool {
		response, err := s.s3.Send(s.t.Context(), s3test.Request{Method: method, Path: path, Body: body})
		if failure = err; err == nil {
			defer response.Body.Close()
			_, failure = io.Copy(io.Discard, response.Body)
			if response.StatusCode != http.StatusOK {
				failure = fmt.Errorf("status %d", response.StatusCode)
			}
		}
		return failure == nil || !s.isRunning()
	}
	const maxWaits = 3
	for range maxWaits {
		if wait.For(isDone) {
			return
		}
	}
	s.t.Errorf("%s %s: %v", method, path, failure)
}

// floodAllPorts sends requests that are within the limits on bytes, and take the most memory when they are parsed.
func (s *limitedStore) floodAllPorts() {
	post := func(path, kind string, length int, rest string) string {
		return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: %s\r\nContent-Length: %d\r\n%s", path, kind, length, rest)
	}
	const form, megabyte = "multipart/form-data; boundary=b", protocol.MaxMetaRequest
	emptyClaims := string(bytes.Repeat([]byte{12<<3 | 2, 0}, megabyte/2))
	emptyObjects := `{"claims":[` + strings.Repeat("{},", megabyte/3-8) + "{}]}"
	s.flood(append(s.webPorts, s.rpcPorts...), 500, func(floodedPort) string { return "GET /healthz HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n" })
	s.flood(s.webPorts, 600, func(floodedPort) string { return "GET / HTTP/1.1\r\n" + distinctFields(60<<10, ":\r\n") })
	s.flood(s.webPorts, 600, func(p floodedPort) string {
		return post(p.formPath, form, 4000, distinctFields(60<<10, ":\r\n")+"\r\n")
	})
	s.flood(s.webPorts, 600, func(p floodedPort) string {
		return post(p.formPath+"?"+distinctFields(36<<10, "&"), form, 4000, "\r\n")
	})
	s.flood(s.webPorts, 200, func(p floodedPort) string {
		return post(p.formPath, "application/x-www-form-urlencoded", megabyte, "\r\n"+strings.Repeat("x", megabyte-1))
	})
	s.flood(s.rpcPorts, 300, func(floodedPort) string {
		return post(protocol.PathCommit, protocol.TypeProtobuf, 4000, distinctFields(15<<10, ":\r\n")+"\r\n")
	})
	s.flood(s.rpcPorts[:1], 200, func(floodedPort) string {
		return post(protocol.PathCommit, protocol.TypeProtobuf, megabyte, "\r\n"+emptyClaims[1:])
	})
	s.flood(s.rpcPorts[:1], 20, func(floodedPort) string {
		return post(protocol.PathCommit, protocol.TypeProtobuf, megabyte, "\r\n"+emptyClaims)
	})
	s.flood(s.rpcPorts[:1], 20, func(floodedPort) string {
		return post(protocol.PathCommit, protocol.TypeJSON, len(emptyObjects), "\r\n"+emptyObjects)
	})
}

// distinctFields returns about size bytes of short names, each followed by end.
func distinctFields(size int, end string) string {
	var fields []byte
	for i := int64(0); len(fields) < size; i++ {
		fields = append(strconv.AppendInt(fields, i, 36), end...)
	}
	return string(fields)
}

// flood has count connections to each port open at once, as far as the servers allow that. Each sends one text.
func (s *limitedStore) flood(ports []floodedPort, count int, textFor func(floodedPort) string) {
	const senders, timeout = 8, 2 * time.Second
	var sending sync.WaitGroup
	opened := make(chan net.Conn, len(ports)*count)
	for _, port := range ports {
		text := textFor(port)
		for range senders {
			sending.Go(func() {
				for i := 0; i < count/senders && s.isRunning(); i++ {
					conn, err := net.DialTimeout("tcp", port.address, wait.Limit)
					if errors.Is(err, syscall.ECONNRESET) {
						continue
					}
					if err != nil {
						s.t.Errorf("connect: %v", err)
						return
					}
					opened <- conn
					_ = conn.SetDeadline(time.Now().Add(timeout))
					if port.hasTLS {
						conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}})
					}
					_, _ = io.WriteString(conn, text) // The server may refuse it at any point.
				}
			})
		}
	}
	sending.Wait()
	close(opened)
	// The servers read what has arrived while they serve another request.
	_, _ = s.s3.Do(s.t.Context(), s3test.Request{Method: http.MethodGet, Path: "/films/first"})
	for conn := range opened {
		_ = conn.Close()
	}
}
