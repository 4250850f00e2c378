package cluster

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/proxy"
)

// portsPerMeta is the number of ports of a metaserver: client, Raft and admin port.
const portsPerMeta = 3

// planCluster chooses the ports and command lines of all servers.
func planCluster(cfg Config) (*Cluster, error) {
	if cfg.Machines && cfg.Proxied {
		return nil, errors.New("members behind proxies cannot be cut off from each other; choose one")
	}
	c := &Cluster{binary: cfg.Binary, cfg: cfg}
	if err := c.addServers(); err != nil {
		c.removeParts()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) addServers() (err error) {
	if c.cfg.Machines {
		if c.Network, err = machines.New(); err != nil {
			return err
		}
	}
	for i := range orDefault(c.cfg.Metaservers) {
		if err := c.addMeta(fmt.Sprintf("meta-%d", i+1)); err != nil {
			return err
		}
	}
	for i := range orDefault(c.cfg.Blockservers) {
		if err := c.addBlock(fmt.Sprintf("block-%d", i+1), fmt.Sprintf("zone-%d", i+1)); err != nil {
			return err
		}
	}
	return nil
}

func orDefault(n int) int {
	if n == 0 {
		return 3
	}
	return n
}

// addMeta adds a metaserver. The first one creates the cluster; the others join it.
func (c *Cluster) addMeta(name string) error {
	m, listen, advertise, err := c.newMember(name, portsPerMeta)
	if err != nil {
		return err
	}
	m.Address, m.Admin = advertise[0], advertise[2]
	m.args = []string{"metaserver", "--dir", m.Data}
	for i, port := range []string{"client", "raft", "admin"} {
		m.args = append(m.args, "--"+port+"-listen", listen[i], "--"+port+"-advertise", advertise[i])
	}
	m.args = append(m.args, c.insecureFlag()...)
	// Backups of the metadata are objects with blocks too. Switch them off, because
	// scenarios count objects and blocks.
	if !c.cfg.Released {
		m.args = append(m.args, "--backup-every", "0s", "--listen-first", "0s")
	}
	m.args = append(m.args, c.cfg.MetaFlags...)
	m.begin = []string{"--bootstrap"}
	if len(c.Meta) > 0 {
		m.begin = []string{"--join", c.Meta[0].Admin}
	}
	c.Meta = append(c.Meta, m)
	return nil
}

func (c *Cluster) addBlock(name, zone string) error {
	m, listen, advertise, err := c.newMember(name, 1)
	if err != nil {
		return err
	}
	m.Address = advertise[0]
	m.args = []string{
		"blockserver", "--data", m.Data, "--listen", listen[0], "--advertise", advertise[0],
		"--metaservers", strings.Join(c.Endpoints(), ","), "--zone", zone,
	}
	m.args = append(m.args, c.insecureFlag()...)
	m.args = append(m.args, c.cfg.BlockFlags...)
	c.Block = append(c.Block, m)
	return nil
}

// AddMetaserver starts another metaserver with these further flags. It joins through the first one.
func (c *Cluster) AddMetaserver(flags ...string) (*Member, error) {
	if err := c.addMeta(fmt.Sprintf("meta-%d", len(c.Meta)+1)); err != nil {
		return nil, err
	}
	first, m := c.Meta[0], c.Meta[len(c.Meta)-1]
	if c.cfg.Secrets != "" {
		m.args = append(m.args, c.rootKeyFlag())
	}
	m.args, m.token = append(m.args, flags...), first.token
	m.begin = m.joinFlags(first.Admin)
	return m, m.Start()
}

// AddBlockserver starts another blockserver, in its own zone. Stop ends it together with
// the others.
func (c *Cluster) AddBlockserver() (*Member, error) {
	number := len(c.Block) + 1
	if err := c.addBlock(fmt.Sprintf("block-%d", number), fmt.Sprintf("zone-%d", number)); err != nil {
		return nil, err
	}
	m := c.Block[number-1]
	if c.cfg.Secrets != "" {
		m.args, m.token = append(m.args, c.rootKeyFlag()), c.Block[0].token
		m.begin = m.joinFlags(c.Meta[0].Admin)
	}
	return m, m.Start()
}

// AddGateway starts an S3 gateway on loopback, even if the servers have networks of their
// own. Its clients sign with the only key in keyFile.
func (c *Cluster) AddGateway(keyFile string, flags ...string) (*Member, error) {
	listen, err := FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	return c.startGateway(&Member{Name: c.nextGatewayName(), Address: listen[0], binary: c.binary, dir: c.cfg.Dir}, keyFile, flags)
}

// AddGatewayMachine is AddGateway with a network of its own, in a cluster with Config.Machines.
func (c *Cluster) AddGatewayMachine(keyFile string, flags ...string) (*Member, error) {
	m, listen, _, err := c.newMember(c.nextGatewayName(), 1)
	if err != nil {
		return nil, err
	}
	m.Address = listen[0]
	return c.startGateway(m, keyFile, flags)
}

func (c *Cluster) nextGatewayName() string { return fmt.Sprintf("gateway-%d", len(c.Gateways)+1) }

func (c *Cluster) startGateway(m *Member, keyFile string, flags []string) (*Member, error) {
	m.args = []string{"s3", "--listen", m.Address, "--key-file", keyFile, "--endpoints", strings.Join(c.Endpoints(), ",")}
	if c.cfg.Secrets != "" {
		m.args = append(m.args, "--tls-cert", c.loginFile(), "--tls-key", c.loginFile(), "--tls-ca", c.loginFile())
	}
	m.args = append(m.args, flags...)
	c.Gateways = append(c.Gateways, m)
	return m, m.Start()
}

// insecureFlag returns the flag that servers need to listen beyond loopback.
func (c *Cluster) insecureFlag() []string {
	if c.Network == nil || c.cfg.Secrets != "" {
		return nil
	}
	return []string{"--insecure"}
}

// newMember creates a server's machine, disk and ports. listen are its own addresses,
// advertise those that others use.
func (c *Cluster) newMember(name string, ports int) (m *Member, listen, advertise []string, err error) {
	m = &Member{Name: name, Data: filepath.Join(c.cfg.Dir, name), binary: c.binary, dir: c.cfg.Dir}
	if size := c.cfg.Disks[name]; size > 0 {
		if m.Disk, err = machines.NewDisk(m.Data, size); err != nil {
			return nil, nil, nil, err
		}
		c.disks = append(c.disks, m.Disk)
		m.Data = filepath.Join(m.Data, "data")
	}
	if c.Network != nil {
		if m.Machine, err = c.Network.Add(name); err != nil {
			return nil, nil, nil, err
		}
		for i := range ports {
			listen = append(listen, fmt.Sprintf("%s:%d", m.Machine.Address, 7400+10*i))
		}
		return m, listen, listen, nil
	}
	if listen, err = FreeAddresses(ports); err != nil || !c.cfg.Proxied {
		return m, listen, listen, err
	}
	for i, to := range listen {
		// A metaserver's Raft port is the only one that does not speak HTTP.
		p, err := proxy.New("127.0.0.1:0", to, i != 1)
		if err != nil {
			return nil, nil, nil, err
		}
		m.Proxies = append(m.Proxies, p)
		c.proxies = append(c.proxies, p)
		advertise = append(advertise, p.Address())
	}
	return m, listen, advertise, nil
}

// removeParts removes the servers' proxies, disks and networks.
func (c *Cluster) removeParts() {
	for _, p := range c.proxies {
		p.Close()
	}
	for _, d := range c.disks {
		_ = d.Close()
	}
	if c.Network != nil {
		_ = c.Network.Close()
	}
	c.proxies, c.disks, c.Network = nil, nil, nil
}
