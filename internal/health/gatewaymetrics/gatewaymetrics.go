// Package gatewaymetrics is the format in which a separate gateway sends its metrics to the leader, which serves them to
// Prometheus. So a gateway needs no port and no certificate for them, and may be out of Prometheus's reach.
//
// The format is the delimited protobuf exposition format of Prometheus, compressed with gzip.
package gatewaymetrics

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"regexp"
	"slices"
	"unicode/utf8"

	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/ashlar/ashlar/protocol"
)

const (
	// MaxSize bounds the encoded metrics, and maxPlainSize the same before compression. Both are in bytes.
	MaxSize      = 64 << 10
	maxPlainSize = 512 << 10
)

var (
	validName  = regexp.MustCompile(`^ashlar_(s3_\w+|machine_findings)$`)
	validLabel = regexp.MustCompile(`^[a-z]\w*$`)
	validTypes = []dto.MetricType{dto.MetricType_COUNTER, dto.MetricType_GAUGE, dto.MetricType_HISTOGRAM}

	errTooLarge = protocol.Errorf(protocol.TooLarge,
		"the metrics of a gateway must have at most %d bytes, and %d when compressed; scrape it with --metrics-listen", maxPlainSize, MaxSize)
)

// Encode fails with TooLarge if the leader would not accept the result.
func Encode(families []*dto.MetricFamily) ([]byte, error) {
	var encoded bytes.Buffer
	compressor, plainSize := gzip.NewWriter(&encoded), 0
	for _, f := range families {
		n, err := protodelim.MarshalTo(compressor, f)
		if err != nil {
			return nil, err
		}
		plainSize += n
	}
	if err := compressor.Close(); err != nil {
		return nil, err
	}
	if plainSize > maxPlainSize || encoded.Len() > MaxSize {
		return nil, errTooLarge
	}
	return encoded.Bytes(), nil
}

// Decode returns the metrics of the gateway with this id, which becomes their label gateway. It leaves out what no
// gateway exports, so that none can pose as another server or spoil the leader's page.
func Decode(encoded []byte, id string) (families []*dto.MetricFamily, err error) {
	plain, err := gzip.NewReader(bytes.NewReader(encoded))
	if err != nil {
		return nil, err
	}
	reader := bufio.NewReader(io.LimitReader(plain, maxPlainSize))
	for {
		f := &dto.MetricFamily{}
		err := protodelim.UnmarshalOptions{MaxSize: maxPlainSize}.UnmarshalFrom(reader, f)
		if errors.Is(err, io.EOF) {
			return families, nil
		}
		if err != nil {
			return nil, err
		}
		isKnown := validName.MatchString(f.GetName()) && slices.Contains(validTypes, f.GetType())
		if !isKnown || !utf8.ValidString(f.GetHelp()) || slices.ContainsFunc(f.Metric, hasInvalidLabel) {
			continue
		}
		f.Unit = nil
		for _, m := range f.Metric {
			m.Label = append(m.Label, &dto.LabelPair{Name: new("gateway"), Value: &id})
			m.TimestampMs = nil
		}
		families = append(families, f)
	}
}

// hasInvalidLabel also refuses le, which the buckets of a histogram would have twice. Prometheus drops such a page.
func hasInvalidLabel(m *dto.Metric) bool {
	return slices.ContainsFunc(m.Label, func(l *dto.LabelPair) bool { return !validLabel.MatchString(l.GetName()) || l.GetName() == "le" })
}
