package miniofolder

// SetSize returns the number of drives in the smallest erasure set.
func (s *Store) SetSize() int {
	size := len(s.sets[0])
	for _, drives := range s.sets {
		size = min(size, len(drives))
	}
	return size
}

// Parity returns how many failed drives the content survives when all its shards are intact.
func (v Version) Parity() int { return int(v.stored.coding.parity) }

// StoredSize returns the size of the content after MinIO's compression and encryption, without parity.
func (v Version) StoredSize() (size int64) {
	for _, p := range v.stored.parts {
		size += p.Size
	}
	return size
}

// ReadMemory returns about how many bytes a reader of the content holds.
func (v Version) ReadMemory() int64 {
	const decompression = 2 << 20
	size := min(v.StoredSize(), v.stored.coding.blockSize)
	if v.stored.compressed {
		size += min(2*v.Size, decompression)
	}
	return size
}

// Space returns the least that the files of the object take on all drives.
func (o Object) Space() int64 {
	const fileSystemBlock = 4096
	var inParts, inline int64
	for _, v := range o.Versions {
		c := v.stored.coding
		withParity := v.StoredSize() + v.StoredSize()*c.parity/max(c.data, 1)
		if v.stored.inline.size > 0 {
			inline += withParity
		} else {
			inParts += withParity
		}
	}
	return inParts + max(inline, int64(len(o.metaFiles))*fileSystemBlock)
}
