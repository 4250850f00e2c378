package embedded

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/protocol"
)

// Distances from the base port to each kind of port.
const (
	clientPorts = 0
	raftPorts   = 10
	blockPorts  = 20
	adminPorts  = 30
	// maxMembers bounds the servers of each role, so that their ranges of ports do not
	// overlap.
	maxMembers = 10
)

// portsFile is the name of the JSON file that lists the ports of the servers in a cluster's folder (type book).
const (
	portsFile   = "ashlar-ports.json"
	portsFormat = 1
	maxPortFile = 16 << 10
)

// book lists the ports of a folder's servers.
type book struct {
	Format int        `json:"format"`
	Meta   []metaPort `json:"metaservers"`
	Block  []int      `json:"blockservers"`
}

type metaPort struct {
	Client int `json:"client"`
	Raft   int `json:"raft"`
	Admin  int `json:"admin"`
}

// opened holds the listeners of all servers, in the same order as the ports file lists them.
type opened struct {
	meta  [][3]net.Listener // client, raft, admin
	block []net.Listener
}

func (o *opened) close() {
	for _, m := range o.meta {
		for _, ln := range m {
			if ln != nil {
				_ = ln.Close()
			}
		}
	}
	for _, ln := range o.block {
		_ = ln.Close()
	}
}

// listen opens the ports of all servers: those stored in the folder, else those from
// BasePort on, else free ones. It stores them in the folder.
func listen(ctx context.Context, cfg Config) (book, *opened, error) {
	b, err := readBook(cfg.Dir)
	fresh := errors.Is(err, fs.ErrNotExist)
	switch {
	case fresh:
		b = planPorts(cfg)
	case err != nil:
		return book{}, nil, err
	default:
		if err := b.checkConfig(cfg); err != nil {
			return book{}, nil, err
		}
	}
	o := &opened{}
	if err := b.openPorts(ctx, o); err != nil {
		o.close()
		return book{}, nil, err
	}
	if fresh {
		if err := b.write(cfg.Dir); err != nil {
			o.close()
			return book{}, nil, err
		}
	}
	return b, o, nil
}

// planPorts lists the ports from BasePort on, or zeros for free ones.
func planPorts(cfg Config) book {
	at := func(kind, i int) int {
		if cfg.BasePort == 0 {
			return 0
		}
		return cfg.BasePort + kind + i
	}
	b := book{Format: portsFormat}
	for i := range cfg.Metaservers {
		b.Meta = append(b.Meta, metaPort{at(clientPorts, i), at(raftPorts, i), at(adminPorts, i)})
	}
	for i := range cfg.Blockservers {
		b.Block = append(b.Block, at(blockPorts, i))
	}
	return b
}

// checkConfig reports an error if the folder's cluster differs from cfg.
func (b book) checkConfig(cfg Config) error {
	if len(b.Meta) != cfg.Metaservers || len(b.Block) != cfg.Blockservers {
		return protocol.Errorf(protocol.InvalidArgument, "%s holds a cluster of %d metaservers and %d blockservers, not of %d and %d",
			cfg.Dir, len(b.Meta), len(b.Block), cfg.Metaservers, cfg.Blockservers)
	}
	if cfg.BasePort != 0 && cfg.BasePort != b.Meta[0].Client {
		return protocol.Errorf(protocol.InvalidArgument, "%s holds a cluster whose first port is %d; start it with --base-port %d, or use another folder",
			cfg.Dir, b.Meta[0].Client, b.Meta[0].Client)
	}
	return nil
}

// openPorts listens on every port and fills in those that were 0.
func (b *book) openPorts(ctx context.Context, o *opened) (err error) {
	for i := range b.Meta {
		o.meta = append(o.meta, [3]net.Listener{})
		for j, p := range []*int{&b.Meta[i].Client, &b.Meta[i].Raft, &b.Meta[i].Admin} {
			if o.meta[i][j], err = listenOn(ctx, p); err != nil {
				return err
			}
		}
	}
	for i := range b.Block {
		ln, err := listenOn(ctx, &b.Block[i])
		if err != nil {
			return err
		}
		o.block = append(o.block, ln)
	}
	return nil
}

func listenOn(ctx context.Context, port *int) (net.Listener, error) {
	ln, err := (&net.ListenConfig{}).Listen(ctx, "tcp", loopback(*port))
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, protocol.Errorf(protocol.Unavailable,
			"port %d is taken by another program (%s); stop it, or choose other ports with --base-port (and, for a folder that was used before, another folder): %w",
			*port, loopback(*port), err)
	}
	if err != nil {
		return nil, protocol.Errorf(protocol.Unavailable, "port %d: %w", *port, err)
	}
	*port = ln.Addr().(*net.TCPAddr).Port
	return ln, nil
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

func readBook(dir string) (b book, err error) {
	path := filepath.Join(dir, portsFile)
	body, err := os.ReadFile(path)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return b, err
		}
		return b, protocol.Errorf(protocol.Disk, "%w", err)
	}
	if len(body) > maxPortFile || json.Unmarshal(body, &b) != nil || b.Format != portsFormat ||
		len(b.Meta) == 0 || len(b.Meta) > maxMembers || len(b.Block) > maxMembers {
		return b, protocol.Errorf(protocol.Corrupt, "%s is not a list of ports; restore it, or use another folder", path)
	}
	return b, nil
}

// write stores the ports durably. The servers' addresses are in the Raft log, so the next
// start must use the same ports.
func (b book) write(dir string) error {
	body, err := json.MarshalIndent(b, "", "  ")
	if err != nil {
		return fmt.Errorf("ports: %w", err)
	}
	if err = durablefile.MakeDir(dir); err == nil {
		err = durablefile.Replace(filepath.Join(dir, portsFile), append(body, '\n'))
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	return nil
}
