package s3

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// keyLeftOut is the metadata key that lists, comma-separated, the headers and properties that could not be imported
	// with an object version. Later runs can thus report them without asking the source. The value is truncated to
	// maxLeftOut bytes.
	keyLeftOut = own + "left-out"
	maxLeftOut = 200
	// maxImportedChecksum is above the length of every checksum, in bytes.
	maxImportedChecksum = 128
)

// importedHeaders is the metadata that a gateway would have stored for an upload with the source's headers.
type importedHeaders struct {
	contentType string
	metadata    map[string]string
	// leftOut names the headers and object properties that cannot be imported.
	leftOut []string
}

// readImportedHeaders converts the source's headers to object metadata, omitting those that Ashlar cannot store. told
// holds the tags and object lock that were read from the source with separate requests.
func readImportedHeaders(h http.Header, v remote.Version, told client.Object) (out importedHeaders, err error) {
	out.leftOut = untoldProperties(h, told)
	if h.Get("X-Amz-Missing-Meta") != "" {
		out.leftOut = append(out.leftOut, "the metadata that the source cannot send as headers")
	}
	sum := checksumIn(h)
	if sum != nil && (len(sum.value) > maxImportedChecksum || protocol.CheckUserMetadata(sum.algorithm.key, sum.value) != nil) {
		sum, out.leftOut = nil, append(out.leftOut, sum.algorithm.header)
	}
	kept, odd := chooseHeaders(h, maxKeptHeaders)
	if len(odd)+len(out.leftOut) > 0 {
		kept, odd = chooseHeaders(h, maxKeptHeaders-len(keyLeftOut)-maxLeftOut)
	}
	out.leftOut = append(out.leftOut, odd...)
	originals := replaceUnstorable(kept)
	out.contentType = kept.Get("Content-Type")
	if out.metadata, err = readMetadata(kept, originals); err != nil {
		return out, asInvalid(err)
	}
	if out.metadata[protocol.GatewayMark] = ""; v.ETag != "" {
		out.metadata[keyETag] = v.ETag
	}
	if sum != nil {
		if out.metadata[sum.algorithm.key] = sum.value; h.Get(checksumType) == composite && sum.kind() != composite {
			out.metadata[sum.algorithm.key] += fmt.Sprintf("-%d", countParts(client.Object{UserMetadata: out.metadata}))
		}
	}
	if list := strings.Join(out.leftOut, ", "); len(list) > maxLeftOut {
		out.metadata[keyLeftOut] = list[:maxLeftOut-len("...")] + "..."
	} else if list != "" {
		out.metadata[keyLeftOut] = list
	}
	return out, nil
}

// untoldProperties returns the properties that the headers show, but that the source did not return when it was asked for them.
func untoldProperties(h http.Header, told client.Object) (names []string) {
	for p, shown := range map[*carry.VersionProperty]bool{
		carry.Tags:      cmp.Or(h.Get("X-Amz-Tagging-Count"), "0") != "0",
		carry.Retention: h.Get("X-Amz-Object-Lock-Mode") != "",
		carry.LegalHold: h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON" || h.Get(eventHoldHeader) == "ON",
	} {
		if shown && !p.Has(told) {
			names = append(names, p.Name)
		}
	}
	slices.Sort(names)
	return names
}

// chooseHeaders returns the headers that can be stored after replaceUnstorable, and the names of those that are invalid or do not fit.
// Short ones go first, so that few are left out.
func chooseHeaders(h http.Header, ownRoom int) (kept http.Header, odd []string) {
	kept, userRoom := http.Header{}, protocol.MaxUserMetadata
	length := func(name string) int { return len(name) + len(strings.Join(h[name], ",")) }
	for _, name := range slices.SortedFunc(maps.Keys(h), func(x, y string) int { return cmp.Or(length(x)-length(y), strings.Compare(x, y)) }) {
		storable := http.Header{name: h[name]}
		originals := replaceUnstorable(storable)
		one, err := readMetadata(storable, originals)
		err = cmp.Or(err, protocol.CheckContentType(storable.Get("Content-Type")))
		var size protocol.MetadataSize
		for key, value := range one {
			size.Add(key, value)
			err = cmp.Or(err, protocol.CheckUserMetadata(key, value))
		}
		if strings.HasPrefix(name, metaHeader) {
			size.User = len(name) - len(metaHeader) + len(listIn(storable, name))
		}
		if err != nil || size.User > userRoom || size.Own > ownRoom {
			odd = append(odd, strings.Trim(fmt.Sprintf("%+q", name), `"`))
			continue
		}
		kept[name], userRoom, ownRoom = h[name], userRoom-size.User, ownRoom-size.Own
	}
	slices.Sort(odd)
	return kept, odd
}

func checksumIn(h http.Header) *checksum {
	for _, a := range algorithms {
		if value := h.Get(a.header); value != "" {
			return &checksum{a, value}
		}
	}
	return nil
}

// reportLeftOut reports the headers and properties that were not imported with version v. leftOut is their stored list
// (keyLeftOut); properties that the version has since gained are skipped.
func (b *bucketImport) reportLeftOut(v remote.Version, leftOut string, has client.Object) {
	names := slices.DeleteFunc(strings.Split(leftOut, ", "), func(name string) bool {
		return name == "" || slices.ContainsFunc(carry.VersionProperties, func(p *carry.VersionProperty) bool { return p.Name == name && p.Has(has) })
	})
	if len(names) > 0 {
		b.fail(v, "it is copied without %s, which the source does not report or Ashlar cannot store; if you need that, write the object again",
			strings.Join(names, ", "))
	}
}

// admitHeaders checks that the source version's encryption allows importing it, and converts its headers with
// readImportedHeaders.
func (b *bucketImport) admitHeaders(h http.Header, v remote.Version, told client.Object) (importedHeaders, error) {
	if algorithm := h.Get(encryptionHeader); algorithm != "" {
		if err := b.admitEncrypted(algorithm); err != nil {
			return importedHeaders{}, err
		}
	}
	if class := h.Get(storageClassHeader); class != "" && class != standardClass && class != reducedClass {
		b.leave("objects of other storage classes are %s here", standardClass)
	}
	return readImportedHeaders(h, v, told)
}
