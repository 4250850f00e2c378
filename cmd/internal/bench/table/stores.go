package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/cmd/internal/app/keyfile"
	"github.com/ashlar/ashlar/cmd/internal/bench"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

const (
	bucket = "table"
	// parityShards is M of every code K+M, so all stores with several drives survive the loss of two drives.
	parityShards = 2
	// before is the program of an earlier Ashlar, and ends the names of its stores.
	before = "before"
)

// store is an object store configuration to benchmark. Each has a column in the result tables.
type store struct {
	name, title, program string
	// rivals names the other stores that this Ashlar configuration is compared with.
	rivals []string
	start  func(context.Context, *launch) error
	// drives is the number of data directories that the store gets.
	drives int
	// onlyLarge marks a store that is measured only with large objects and appears only in the erasure coding tables.
	// An Ashlar store of this kind erasure codes at write time.
	onlyLarge bool
}

var stores = []store{
	{"ashlar", "Ashlar, 7 processes", "ashlar", []string{"minio4", "seaweedfs"}, startCluster, 3, false},
	{"ashlar2+2", "Ashlar, 8 processes", "ashlar", []string{"minio4"}, startCluster, 4, true},
	{"minio4", "MinIO, 4 processes", "minio", nil, startMinIOCluster, 4, false},
	{"seaweedfs", "SeaweedFS", "weed", nil, startSeaweedFS, 3, false},
	{"server", "`ashlar server`", "ashlar", []string{"minio1"}, startServer, 4, false},
	{"server2+2", "`ashlar server`", "ashlar", []string{"minio1"}, startServer, 4, true},
	{"server-before", "before", before, []string{"minio1"}, startServer, 4, false},
	{"minio1", "MinIO, 1 process", "minio", nil, startMinIOAlone, 4, false},
	{"server1", "`ashlar server`, 1 folder", "ashlar", []string{"minio1x1"}, startServer, 1, false},
	{"server1-before", "before, 1 folder", before, []string{"minio1x1"}, startServer, 1, false},
	{"minio1x1", "MinIO, 1 folder", "minio", nil, startMinIOAlone, 1, false},
	{"ashlar4+2", "Ashlar, 10 processes", "ashlar", []string{"minio6"}, startCluster, 6, true},
	{"minio6", "MinIO, 6 processes", "minio", nil, startMinIOCluster, 6, true},
	{"server4+2", "`ashlar server`", "ashlar", []string{"minio1x6"}, startServer, 6, true},
	{"minio1x6", "MinIO, 1 process", "minio", nil, startMinIOAlone, 6, true},
}

func (s store) isAshlar() bool { return s.program == "ashlar" || s.program == before }

func (s store) codesWrites() bool { return s.isAshlar() && s.onlyLarge }

// code returns the erasure code with which the store writes large objects, or "".
func (s store) code() string {
	if hasParity := s.program == "minio" && s.drives > parityShards; !s.codesWrites() && !hasParity {
		return ""
	}
	return fmt.Sprintf("%d+%d", s.drives-parityShards, parityShards)
}

// launch holds the processes and settings of one store while it is started for a benchmark.
type launch struct {
	*bench.Processes
	program string
	drives  int
	key     s3.OneKey
	// compression and mounts are copied from the command-line options (see plan).
	compression string
	mounts      []string
	// minioIP is where the processes of a MinIO cluster listen.
	minioIP string
	// address is where the store must serve S3. Its start function sets it.
	address string
	// cluster is set by the start function if the store is Ashlar.
	cluster *bench.Spawned
}

// open starts the store, and waits until it accepts uploads.
func (s store) open(ctx context.Context, l *launch) (bench.Endpoint, error) {
	l.key = s3.OneKey{ID: "table", Secret: fmt.Sprintf("%x", securerandom.Bytes(16))}
	if err := errors.Join(os.Mkdir(l.path("home"), 0o700), os.WriteFile(l.path("key"), []byte(keyfile.Key(l.key).Format()), 0o600)); err != nil {
		return bench.Endpoint{}, err
	}
	if err := s.start(ctx, l); err != nil {
		return bench.Endpoint{}, err
	}
	c := s3test.Client{Endpoint: "http://" + l.address, Key: l.key}
	err := l.Await(ctx, func(ctx context.Context) error {
		// An earlier try may have created the bucket. Only the put shows whether the store is ready.
		_, _ = c.Do(ctx, s3test.Request{Method: http.MethodPut, Path: "/" + bucket})
		resp, err := c.Do(ctx, s3test.Request{Method: http.MethodPut, Path: "/" + bucket + "/ready", Body: securerandom.Bytes(bench.MixSize)})
		if err == nil && resp.Status != http.StatusOK {
			err = fmt.Errorf("a put gets %d %s", resp.Status, resp.Code())
		}
		return err
	})
	return bench.Endpoint{URL: c.Endpoint, Key: l.key, Bucket: bucket}, err
}

func (l *launch) path(name string) string { return filepath.Join(l.Dir, name) }

// run starts a process of the store's program.
func (l *launch) run(name string, args ...string) error {
	return l.Start(name, l.program, append([]string{filepath.Base(l.program)}, args...)...)
}

// makeFolders returns the paths of n new folders.
func (l *launch) makeFolders(name string, n int) (paths []string, err error) {
	for i := range n {
		dir := l.Dir
		if len(l.mounts) > 0 {
			dir = filepath.Join(l.mounts[i], filepath.Base(l.Dir))
		}
		paths = append(paths, filepath.Join(dir, name+strconv.Itoa(i)))
		err = errors.Join(err, os.MkdirAll(paths[i], 0o700))
	}
	return paths, err
}

// chooseAddresses returns n free addresses. The first one is for S3.
func (l *launch) chooseAddresses(n int) ([]string, error) {
	addresses, err := bench.FreeAddresses(n)
	if err == nil {
		l.address = addresses[0]
	}
	return addresses, err
}

// startCluster starts three metaservers, a blockserver for each drive, and a gateway without a cache.
func startCluster(ctx context.Context, l *launch) (err error) {
	l.cluster, err = bench.Spawn(ctx, l.Processes, l.program, l.drives, false)
	if err == nil {
		_, err = l.chooseAddresses(1)
	}
	if err != nil {
		return err
	}
	return l.run("gateway", "s3", "--listen", l.address, "--endpoints", strings.Join(l.cluster.Endpoints, ","), "--key-file", l.path("key"), "--cache", "0")
}

// startServer starts `ashlar server` without a cache. The replication factor rises as the disks register, so
// startServer waits for its final value.
func startServer(ctx context.Context, l *launch) error {
	disks, err := l.makeFolders("disk", l.drives)
	if err != nil {
		return err
	}
	base, err := findBasePort()
	if err == nil {
		_, err = l.chooseAddresses(1)
	}
	if err != nil {
		return err
	}
	flags := []string{"--base-port", strconv.Itoa(base), "--s3-listen", l.address, "--key-file", l.path("key"), "--cache", "0", "--no-console"}
	if err := l.run("server", slices.Concat([]string{"server"}, disks, flags)...); err != nil {
		return err
	}
	login := filepath.Join(disks[0], "login.pem")
	l.cluster = &bench.Spawned{Endpoints: []string{loopback(base)}, Client: trust.Files{Cert: login, Key: login, CA: login}}
	return l.Await(ctx, func(ctx context.Context) error {
		return l.cluster.CheckComplete(ctx, l.drives, uint32(min(l.drives, protocol.DefaultRedundancy)))
	})
}

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

func portOf(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }

// findBasePort returns the first of a hundred free ports. They are above Ashlar's defaults, and below those of tests.
func findBasePort() (int, error) {
	const first, last, needed = 8000, 10_000, 100
	free := 0
	for port := first; port < last; port++ {
		ln, err := net.Listen("tcp", loopback(port))
		if err != nil {
			free = 0
			continue
		}
		_ = ln.Close()
		if free++; free == needed {
			return port - needed + 1, nil
		}
	}
	return 0, fmt.Errorf("no %d ports in a row are free from %d to %d", needed, first, last)
}

func startMinIOAlone(ctx context.Context, l *launch) error { return startMinIO(ctx, l, 1) }

func startMinIOCluster(ctx context.Context, l *launch) error { return startMinIO(ctx, l, l.drives) }

// startMinIO starts one process for all drives, or one for each.
func startMinIO(ctx context.Context, l *launch, processes int) error {
	folders, err := l.makeFolders("drive", l.drives)
	if err != nil {
		return err
	}
	addresses, err := l.chooseAddresses(processes)
	if err != nil {
		return err
	}
	if processes > 1 {
		for i, address := range addresses {
			addresses[i] = net.JoinHostPort(l.minioIP, portOf(address))
			folders[i] = "http://" + addresses[i] + filepath.ToSlash(folders[i])
		}
		l.address = addresses[0]
	}
	l.Env = append(l.Env, "MINIO_ROOT_USER="+l.key.ID, "MINIO_ROOT_PASSWORD="+l.key.Secret, "MINIO_UPDATE=off", "MINIO_BROWSER=off",
		"MINIO_CI_CD=1") // Without it, MinIO refuses folders on the disk of the system.
	if l.drives > parityShards {
		l.Env = append(l.Env, "MINIO_STORAGE_CLASS_STANDARD=EC:"+strconv.Itoa(parityShards))
	}
	if l.compression != "" && l.compression != "off" {
		l.Env = append(l.Env, "MINIO_COMPRESSION_ENABLE=on", "MINIO_COMPRESSION_MIME_TYPES=*")
	}
	for i, address := range addresses {
		if err := l.run("minio"+strconv.Itoa(i), append([]string{"server", "--quiet", "--address", address}, folders...)...); err != nil {
			return err
		}
	}
	return l.Await(ctx, func(ctx context.Context) (err error) {
		for _, address := range addresses {
			err = errors.Join(err, expectOK(ctx, "http://"+address+"/minio/health/cluster"))
		}
		return err
	})
}

// isContainer reports whether this process runs in a container, using the same marker files as MinIO.
func isContainer() bool {
	return slices.ContainsFunc([]string{"/.dockerenv", "/run/.containerenv"}, func(path string) bool {
		_, err := os.Stat(path)
		return err == nil
	})
}

// checkMinIOIP fails unless MinIO's processes would start at ip, and it is an address of the loopback interface.
func checkMinIOIP(ip net.IP) error {
	if ip.IsLoopback() && isContainer() {
		return errors.New("in a container, a MinIO cluster does not start on 127.0.0.1; leave minio4 and minio6 out of --stores, or see --minio-ip in docs/internals/measure.md")
	}
	interfaces, err := net.Interfaces()
	if err != nil {
		return err
	}
	for _, i := range interfaces {
		addresses, _ := i.Addrs() // Then ip is not found.
		for _, a := range addresses {
			if own, _, _ := net.ParseCIDR(a.String()); i.Flags&net.FlagLoopback != 0 && own.Equal(ip) {
				return nil
			}
		}
	}
	return fmt.Errorf("--minio-ip must be an address of the loopback interface, not %s", ip)
}

func expectOK(ctx context.Context, url string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	return nil
}

// startSeaweedFS starts a master, three volume servers, a filer and a gateway. Each file gets three copies, so no put
// succeeds before all volume servers are there.
func startSeaweedFS(_ context.Context, l *launch) error {
	const gateway, master, filer, firstVolume, servers = 0, 1, 2, 3, 6
	folders, err := l.makeFolders("weed", servers)
	if err != nil {
		return err
	}
	addresses, err := l.chooseAddresses(2 * servers)
	if err != nil {
		return err
	}
	// Each SeaweedFS server has a second port for gRPC. Its peers address it as HOST:PORT.GRPCPORT.
	port := func(i int) string { return portOf(addresses[i]) }
	addressOf := func(i int) string { return addresses[i] + "." + port(servers+i) }
	config := fmt.Sprintf(`{"identities":[{"name":"table","credentials":[{"accessKey":%q,"secretKey":%q}],"actions":["Admin","Read","Write","List"]}]}`,
		l.key.ID, l.key.Secret)
	// Without these files, weed reads those in /etc. Its filer would then write into the database of a real cluster.
	files := map[string]string{
		"s3.json": config, "filer.toml": fmt.Sprintf("[leveldb2]\nenabled = true\ndir = %q\n", folders[filer]),
		"master.toml": "", "security.toml": "", "notification.toml": "", "credential.toml": "",
	}
	for name, text := range files {
		if err := os.WriteFile(l.path(name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	const ip, threeCopies = "-ip=127.0.0.1", "002"
	commands := [servers][]string{
		gateway: {"s3", "-filer=" + addressOf(filer), "-config=" + l.path("s3.json"), "-port.iceberg=0", "-localSocket=" + l.path("s3.sock")},
		master:  {"master", ip, "-mdir=" + folders[master], "-defaultReplication=" + threeCopies, "-peers=none", "-telemetry=false"},
		filer:   {"filer", ip, "-master=" + addressOf(master), "-defaultReplicaPlacement=" + threeCopies, "-localSocket=" + l.path("filer.sock")},
	}
	for i := firstVolume; i < servers; i++ {
		commands[i] = []string{"volume", ip, "-master=" + addressOf(master), "-dir=" + folders[i], "-max=32", "-preStopSeconds=0"}
	}
	for i, args := range commands {
		listen := []string{"-ip.bind=127.0.0.1", "-port=" + port(i), "-port.grpc=" + port(servers+i)}
		if err := l.run(args[0]+strconv.Itoa(i), slices.Concat([]string{"-config_dir=" + l.Dir, "-logtostderr"}, args, listen)...); err != nil {
			return err
		}
	}
	return nil
}
