package sigv2

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

// subresources are the parameters that clients sign wherever they appear.
var subresources = strings.Fields(`accelerate acl analytics cors defaultObjectAcl delete inventory lifecycle location logging metrics
	notification object-lock partNumber policy replication requestPayment response-cache-control response-content-disposition
	response-content-encoding response-content-language response-content-type response-expires restore select select-type
	storageClass tagging torrent uploadId uploads versionId versioning versions website`)

// writeTexts returns the texts that a client may have signed for this request:
//
//	METHOD \n Content-MD5 \n Content-Type \n DATE \n { x-amz-NAME:VALUE \n } /BUCKET/NAME [ ?SUBRESOURCES ]
func writeTexts(r *http.Request, date string, query sigv4.Parameters, to Target) (texts [][]byte, err error) {
	headers, err := writeHeaders(r.Header, query)
	if err != nil {
		return nil, err
	}
	signedQuery, err := writeSubresources(query, to.Selectors)
	if err != nil {
		return nil, err
	}
	head := strings.Join([]string{r.Method, r.Header.Get("Content-Md5"), r.Header.Get("Content-Type"), date, headers}, "\n")
	for _, path := range spellPaths(r.URL, to) {
		texts = append(texts, []byte(head+path+signedQuery))
	}
	return texts, nil
}

// withoutCustomerKeys returns r without its SSE-C key headers, or nil if it has none. As in SigV4, a presigned URL may
// sign just the SSE-C algorithm header.
func withoutCustomerKeys(r *http.Request, query sigv4.Parameters) (keyless *http.Request) {
	for name := range r.Header {
		if algorithm := sigv4.AlgorithmHeaderOf(name); algorithm != "" &&
			!strings.EqualFold(name, algorithm) && (r.Header.Get(algorithm) != "" || query.Has(algorithm)) {
			if keyless == nil {
				keyless = r.Clone(r.Context())
			}
			delete(keyless.Header, name)
		}
	}
	return keyless
}

// spellPaths returns the ways to write the path. All name the same bucket or object.
func spellPaths(u *url.URL, to Target) []string {
	if to.Bucket != "" && to.Name == "" {
		// boto3 signs a trailing slash after the bucket even when the URL has none.
		bucket := "/" + sigv4.Escape(to.Bucket, false)
		return []string{bucket + "/", bucket}
	}
	bucket := ""
	if to.InHost {
		bucket = "/" + to.Bucket
	}
	// A browser or a proxy may have changed which characters are escaped.
	return slices.Compact([]string{bucket + u.EscapedPath(), bucket + sigv4.Escape(u.Path, true)})
}

// writeHeaders returns the lines of the x-amz- headers. A presigned URL may have them as parameters.
func writeHeaders(h http.Header, query sigv4.Parameters) (string, error) {
	const prefix = "x-amz-"
	values := map[string][]string{}
	for name, given := range h {
		// CloudFront adds x-amz-cf-id on the way.
		if name = strings.ToLower(name); strings.HasPrefix(name, prefix) && name != "x-amz-cf-id" {
			values[name] = slices.Clone(given)
		}
	}
	for _, p := range query {
		name := strings.ToLower(p.Name)
		if !strings.HasPrefix(name, prefix) {
			continue
		}
		if strings.ContainsAny(name, ":\n") || strings.Contains(p.Value, "\n") || strings.Trim(p.Value, " \t") != p.Value {
			return "", refuse("InvalidArgument", "the parameter %q cannot be used as a header", p.Name)
		}
		if strings.Join(values[name], ",") != p.Value || len(values[name]) == 0 { // A client may send it in both places.
			values[name] = append(values[name], p.Value)
		}
	}
	var lines strings.Builder
	for _, name := range slices.Sorted(maps.Keys(values)) {
		lines.WriteString(name + ":" + strings.Trim(strings.Join(values[name], ","), " \t") + "\n")
	}
	return lines.String(), nil
}

// writeSubresources returns the signed part of the query. Repeated parameters keep their order.
func writeSubresources(query sigv4.Parameters, selectors []string) (string, error) {
	isSigned := func(name string) bool { return slices.Contains(subresources, name) || slices.Contains(selectors, name) }
	signed := slices.DeleteFunc(slices.Clone(query), func(p sigv4.Parameter) bool { return !isSigned(p.Name) })
	slices.SortStableFunc(signed, func(a, b sigv4.Parameter) int { return strings.Compare(a.Name, b.Name) })
	var text strings.Builder
	separator := "?"
	for _, p := range signed {
		for _, piece := range strings.Split(p.Value, "&")[1:] {
			if name, _, _ := strings.Cut(piece, "="); isSigned(name) {
				return "", refuse("InvalidArgument",
					"the value of %s contains &%s, which Signature Version 2 cannot tell from a parameter; sign with version 4", p.Name, name)
			}
		}
		text.WriteString(separator + p.Name)
		if separator = "&"; p.Value != "" {
			text.WriteString("=" + p.Value)
		}
	}
	return text.String(), nil
}
