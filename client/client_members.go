package client

import (
	"slices"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// Metaservers returns the client addresses of the cluster's metaservers, as the client has learned them
// last. Keep them for a later Open, because those in Config.Endpoints may leave the cluster.
func (c *Client) Metaservers() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.members)
}

// findBlockRelays returns the metaservers that may relay to a blockserver. As a rule there are none: blocks must not load
// them, and have other copies. But each of two zones takes writes by itself, which the other could then not read.
func (c *Client) findBlockRelays(string) []string {
	if !c.fleet.HasTwoZones() {
		return nil
	}
	return c.meta.Endpoints()
}

func (c *Client) learnMembers(s *pb.ClusterStatus) {
	var addresses []string
	for _, m := range s.GetMembers() {
		addresses = append(addresses, m.GetClientAddress())
	}
	c.meta.AddEndpoints(addresses)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, before := range c.members {
		if !slices.Contains(addresses, before) {
			c.meta.NoteDeparture(before)
		}
	}
	c.members = addresses
}

// followMembers polls for changes in the metaserver membership until the client is closed. known lists the initial
// addresses.
func (c *Client) followMembers(known []string) {
	for sleep.For(c.life, join.Servers{Client: known}.FollowEvery()) {
		if status := c.meta.PeekStatus(c.life); status != nil {
			c.learnMembers(status)
		}
		if now := c.Metaservers(); len(now) > 0 && !slices.Equal(now, known) {
			if known = now; c.cfg.MetaserversChanged != nil {
				c.cfg.MetaserversChanged(slices.Clone(now))
			}
		}
	}
}
