package s3

import "github.com/ashlar/ashlar/client"

// stripeQuarters is how many quarters of the memory budget for transfers may be in use after reserving buffers for an
// erasure-coded stripe. The rest is kept for new requests.
const stripeQuarters = 3

// stripeMemory charges the stripe buffers of a put to Config.MaxMemory, and to the client's share of it.
func (q *request) stripeMemory() client.Option {
	a, sender := q.gateway.admission, q.charges[memoryCharge].sender
	return client.WithStripeMemory(func(bytes int64) func() {
		c := charge{a.transfers, bytes>>10 + 1, sender}
		grown := a.growth.reserved.Load()
		if c.share.Used()-grown+c.amount > (c.share.Limit()-grown)/4*stripeQuarters || c.share.Take(c.sender, c.amount) != nil {
			return nil
		}
		a.noteChange(c)
		giveBack := q.limit.Borrow(c.amount)
		if giveBack == nil {
			a.giveBack(c)
			return nil
		}
		return func() {
			giveBack()
			a.giveBack(c)
		}
	})
}

// partOptions returns the put options for a part of a multipart upload. Only part 1 gets a whole-content digest, in
// case it is the only part; an object of several parts has no digest.
func (q *request) partOptions(size int64) []client.Option {
	opts := []client.Option{q.stripeMemory(), client.WithSizeHint(q.storedSize(size)), client.WithCompression(q.row.Compression)}
	if number, _ := q.partNumber(); number > 1 {
		opts = append(opts, client.WithoutDigest())
	}
	if q.row.CodeWrites {
		opts = append(opts, client.WithCodeOf(q.bucket, q.name))
	}
	return opts
}
