package placement

import "slices"

// Goal is the fault tolerance that a table must have. Within that constraint, algorithm 2 maximizes usable capacity.
type Goal struct {
	// Parity is m in the table of an erasure code, and 0 in a table of copies.
	Parity int
	// MostInZone is the most replicas or shards of one partition that a single zone has held so far, or 0. The new
	// table does not give up the resulting zone fault tolerance to gain capacity.
	MostInZone int
	// FewestZones is the fewest zones that any partition's copies spanned in the previous table, or 0. The new table
	// spans at least as many.
	FewestZones int
}

// divide returns how many replica slots each zone may have per partition, and each node's total quota of slots: steps 1
// and 2 of the package comment.
func divide(in Input) (rule, []int) {
	r, partitions := zoneRule(in.Nodes, in.Redundancy), max(in.Partitions, 0)
	if in.Goal == nil || partitions == 0 || r.wanted == 0 {
		return r, apportionPlaces(in.Nodes, r, partitions)
	}
	survivable, limit := in.Goal.zoneLimits(r)
	least, zones := make([]int, len(r.base)), min(in.Goal.FewestZones, r.wanted, len(r.base))
	if zones == r.wanted {
		limit = 1
	}
	if in.Goal.Parity == 0 {
		least = newFilling(in.Nodes, r, partitions).spreadCopies(survivable)
	}
	f := newFilling(in.Nodes, r, partitions)
	if f.complete(least, slices.Repeat([]int{limit}, len(least))); f.countSureZones() < zones {
		f = f.keepZones(zones, least, limit)
	}
	return f.rule, f.quota
}

// keepZones replaces a complete allocation by one in which each partition spans this many zones. Either the largest
// zones are in all partitions, or few zones have more than one replica slot. It chooses the option with more usable
// capacity.
func (f *filling) keepZones(zones int, least []int, limit int) *filling {
	first := make([]int, len(least))
	for range zones {
		z := slices.Index(f.inZone, slices.Max(f.inZone))
		first[z], f.inZone[z] = f.partitions, -1
	}
	x, y := newFilling(f.nodes, f.rule, f.partitions), newFilling(f.nodes, f.rule, f.partitions)
	x.fill(func(z int) int { return first[z] }, x.isComplete)
	x.complete(least, slices.Repeat([]int{limit}, len(least)))
	y.complete(least, newFilling(f.nodes, f.rule, f.partitions).divideRepeats(f.wanted-zones, limit))
	if v, w := x.findFullest(), y.findFullest(); y.isComplete(nobody) && f.compareLoads(w, y.quota[w], v, x.quota[v]) < 0 {
		return y
	}
	return x
}

// divideRepeats returns each zone's maximum number of replica slots in a partition. Each zone gets one, and repeats
// further slots go to the zones that can use them best.
func (f *filling) divideRepeats(repeats, limit int) []int {
	most, distinct := slices.Repeat([]int{1}, len(f.inZone)), 0
	var large []int
	unused := func(z int) int { return min(max(f.inZone[z]-most[z]*f.partitions, 0), f.partitions) }
	f.fill(func(int) int { return limit * f.partitions }, func(z int) bool {
		switch {
		case z == nobody:
		case f.inZone[z] <= f.partitions:
			distinct++
		case f.inZone[z] == f.partitions+1:
			large = append(large, z)
		}
		for _, z := range large {
			most[z] = 1
		}
		places := distinct
		for i := 0; i < repeats && len(large) > 0; i++ {
			if z := slices.MaxFunc(large, func(x, y int) int { return unused(x) - unused(y) }); unused(z) > 0 {
				places += unused(z)
				most[z]++
			}
		}
		return places >= f.wanted*f.partitions
	})
	return most
}

// complete allocates the remaining replica slots, and derives the zone rule. Zone z first gets least[z] slots in total,
// and then up to most[z] in each partition.
func (f *filling) complete(least, most []int) {
	f.fill(func(z int) int { return least[z] }, f.isComplete)
	f.fill(func(z int) int { return most[z] * f.partitions }, f.isComplete)
	f.base, f.open = slices.Clone(f.base), slices.Clone(f.open)
	f.extra = f.wanted
	for z, places := range f.inZone {
		f.base[z], f.open[z] = places/f.partitions, places%f.partitions > 0
		f.extra -= f.base[z]
	}
}

// countSureZones returns the number of zones that every partition is guaranteed to span under this rule.
func (r rule) countSureZones() int {
	zones, extra := 0, r.extra
	for z, base := range r.base {
		if base > 0 {
			if zones++; r.open[z] {
				extra--
			}
		}
	}
	return zones + max(extra, 0)
}

// zoneLimits returns two limits on a zone's replica slots in a partition: survivable tolerates the loss of the zone,
// and limit also keeps the previous spread. If no table survives the loss of each zone, there is no limit.
func (g *Goal) zoneLimits(r rule) (survivable, limit int) {
	survivable, limit = r.wanted-1, g.MostInZone
	if g.Parity > 0 {
		if survivable = g.Parity; limit > 0 && limit <= g.Parity {
			zonesSurvived := g.Parity / limit
			limit = g.Parity / zonesSurvived
		}
	}
	even := 0
	for z := range r.base {
		even = max(even, r.maxPlaces(z))
	}
	switch {
	case even > survivable:
		return r.wanted, r.wanted
	case limit <= 0:
		return survivable, survivable
	}
	return survivable, min(max(limit, even), survivable)
}

// filling computes node quotas by giving each replica slot to the node that would then be least full (Jefferson's
// method). This minimizes the utilization of the fullest node within the zone limits. Webster's method, by contrast,
// can round a small node up to twice its share.
type filling struct {
	shares
	rule
	inZone []int
	given  int
}

func newFilling(nodes []Node, r rule, partitions int) *filling {
	return &filling{
		shares: shares{nodes: nodes, quota: make([]int, len(nodes)), partitions: partitions, roundsDown: true},
		rule:   r, inZone: make([]int, len(r.base)),
	}
}

// fill gives out replica slots until each zone has reached its limit, or isDone says so. isDone gets the zone of the
// last slot, or nobody.
func (f *filling) fill(limit func(zone int) int, isDone func(zone int) bool) {
	h := &heap{less: f.comesFirst}
	for v, quota := range f.quota {
		if quota < f.partitions {
			h.push(v)
		}
	}
	for done := isDone(nobody); !done && len(h.items) > 0; {
		z := f.zone[h.items[0]]
		if f.inZone[z] >= limit(z) {
			h.pop()
			continue
		}
		f.givePlace(h)
		f.inZone[z]++
		f.given++
		done = isDone(z)
	}
}

func (f *filling) isComplete(int) bool { return f.given == f.wanted*f.partitions }

// spreadCopies returns, for each zone, the number of partitions in which it must have a copy. Normally R copies go to R
// zones. But if the R-1 largest zones alone could store more data, the smaller zones get only as many partitions as
// they have space for at that amount of data.
func (f *filling) spreadCopies(mostInZone int) []int {
	all, distinct := f.wanted*f.partitions, 0
	var largest []int
	f.fill(func(int) int { return mostInZone * f.partitions }, func(z int) bool {
		if z == nobody {
			return false
		}
		if f.inZone[z] <= f.partitions {
			distinct++
		}
		if !slices.Contains(largest, z) {
			largest = append(largest, z)
			slices.SortStableFunc(largest, func(x, y int) int { return f.inZone[y] - f.inZone[x] })
			largest = largest[:min(len(largest), f.wanted-1)]
		}
		inLargest := 0
		for _, z := range largest {
			inLargest += f.inZone[z]
		}
		// Continue while nodes are tied in utilization, so that node ids do not decide how copies are spread over
		// zones.
		return distinct == all || inLargest >= all && !f.hasTie()
	})
	for z, places := range f.inZone {
		f.inZone[z] = min(places, f.partitions)
	}
	return f.inZone
}

// hasTie reports whether a zone that is not yet in every partition can take one more replica slot without raising the
// highest node utilization.
func (f *filling) hasTie() bool {
	fullest := f.findFullest()
	for v, z := range f.zone {
		if f.inZone[z] < f.partitions && f.compareLoads(v, f.quota[v]+1, fullest, f.quota[fullest]) <= 0 {
			return true
		}
	}
	return false
}

func (f *filling) findFullest() int {
	fullest := 0
	for v := range f.nodes {
		if f.compareLoads(v, f.quota[v], fullest, f.quota[fullest]) > 0 {
			fullest = v
		}
	}
	return fullest
}
