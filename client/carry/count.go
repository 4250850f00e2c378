package carry

import "github.com/ashlar/ashlar/client"

// Counter returns the field of c that counts the objects which lost the property p in a copy, or nil if there is no
// such field.
func Counter(c *client.LeftOut, p *VersionProperty) *uint64 {
	switch p {
	case ContentType:
		return &c.ContentType
	case Metadata:
		return &c.Metadata
	case Tags:
		return &c.Tags
	case ACL:
		return &c.ACL
	case Owner:
		return &c.Owner
	case Retention:
		return &c.Retention
	case LegalHold:
		return &c.LegalHold
	}
	return nil
}

// Count returns c with the counter of each given lost property incremented.
func Count(c client.LeftOut, properties []*VersionProperty) client.LeftOut {
	for _, p := range properties {
		if n := Counter(&c, p); n != nil {
			*n++
		}
	}
	return c
}
