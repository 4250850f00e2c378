package machines

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"sync"
	"time"
)

const (
	// wanMTU is the least that a VPN offers.
	wanMTU = 1280
	// destinationOffset is where an IPv4 header has its destination.
	destinationOffset = 16
)

// WAN puts the machines of a network at distant sites. The test process carries the packets between sites, because not
// every kernel has netem. The machines of one site still meet on the bridge. So does the test process, which is therefore
// a local client at every site. A WAN is safe for concurrent use.
type WAN struct {
	network  *Network
	carriers sync.WaitGroup
	closed   chan struct{}

	mu      sync.Mutex
	chance  *rand.Rand
	loss    float64
	carried uint64
	ends    map[netip.Addr]wanEnd
	lines   map[direction]*line
}

// wanEnd is the TUN device of a machine.
type wanEnd struct {
	machine *Machine
	site    string
	device  *os.File
}

type direction struct{ from, to string }

// line carries packets in one direction, in their order.
type line struct {
	delay time.Duration
	isCut bool
	queue chan packet
}

type packet struct {
	bytes []byte
	to    *os.File
	due   time.Time
}

// NewWAN returns a WAN without delay or loss. The seed chooses the packets that SetLoss drops.
func (n *Network) NewWAN(seed uint64) *WAN {
	return &WAN{
		network: n, closed: make(chan struct{}), chance: rand.New(rand.NewPCG(seed, 0)),
		ends: map[netip.Addr]wanEnd{}, lines: map[direction]*line{},
	}
}

// Add creates a machine at a site.
func (w *WAN) Add(name, site string) (*Machine, error) {
	m, err := w.network.Add(name)
	if err != nil {
		return nil, err
	}
	const device = "wan"
	w.mu.Lock()
	defer w.mu.Unlock()
	newName := fmt.Sprintf("wan%d-%d", w.network.number, len(w.ends))
	tun, err := openTun(newName)
	if err != nil {
		return nil, err
	}
	commands := []string{
		"ip link set " + newName + " netns " + m.space,
		fmt.Sprintf("ip -n %s link set %s name %s mtu %d txqueuelen %d up", m.space, newName, device, wanMTU, linkQueue),
	}
	route := func(from, to *Machine) string {
		return "ip -n " + from.space + " route add " + to.Address + " dev " + device + " src " + from.Address
	}
	for _, other := range w.ends {
		if other.site != site {
			commands = append(commands, route(m, other.machine), route(other.machine, m))
		}
	}
	for _, command := range commands {
		if err := runCommand(command); err != nil {
			_ = tun.Close()
			return nil, err
		}
	}
	w.ends[netip.MustParseAddr(m.Address)] = wanEnd{m, site, tun}
	w.carriers.Go(func() { w.receive(site, tun) })
	return m, nil
}

func (w *WAN) receive(site string, tun *os.File) {
	for {
		bytes := make([]byte, wanMTU)
		n, err := tun.Read(bytes)
		if err != nil {
			return
		}
		if isIPv4 := bytes[0]>>4 == 4; isIPv4 {
			w.enqueue(site, bytes[:n])
		}
	}
}

func (w *WAN) enqueue(site string, bytes []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	end, isKnown := w.ends[netip.AddrFrom4([4]byte(bytes[destinationOffset:]))]
	if !isKnown {
		return
	}
	l := w.findLine(site, end.site)
	w.carried += uint64(len(bytes))
	if l.isCut || w.chance.Float64() < w.loss {
		return
	}
	select {
	case l.queue <- packet{bytes, end.device, time.Now().Add(l.delay)}:
	default: // A router with a full queue drops packets too.
	}
}

// findLine needs w.mu.
func (w *WAN) findLine(from, to string) *line {
	l := w.lines[direction{from, to}]
	if l == nil {
		l = &line{queue: make(chan packet, linkQueue)}
		w.lines[direction{from, to}] = l
		w.carriers.Go(func() { w.deliver(l.queue) })
	}
	return l
}

func (w *WAN) deliver(queue <-chan packet) {
	for {
		select {
		case p := <-queue:
			time.Sleep(time.Until(p.due))
			_, _ = p.to.Write(p.bytes)
		case <-w.closed:
			return
		}
	}
}

// SetDelay sets how long a packet takes from one site to another, but not back.
func (w *WAN) SetDelay(from, to string, delay time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.findLine(from, to).delay = delay
}

// Carried returns the bytes of all IP packets that the sites have sent each other.
func (w *WAN) Carried() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.carried
}

// SetLoss drops a share of all packets between sites, from 0 to 1.
func (w *WAN) SetLoss(share float64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.loss = share
}

// Cut drops what one site sends to another, but not the other direction. Packets that are under way still arrive.
func (w *WAN) Cut(from, to string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.findLine(from, to).isCut = true
}

// Heal ends all cuts.
func (w *WAN) Heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, l := range w.lines {
		l.isCut = false
	}
}

// Close ends all traffic between the sites.
func (w *WAN) Close() {
	close(w.closed)
	w.mu.Lock()
	for _, end := range w.ends {
		_ = end.device.Close()
	}
	w.mu.Unlock()
	w.carriers.Wait()
}
