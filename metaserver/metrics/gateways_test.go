//go:build scenarios

package metrics

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/ashlar/ashlar/internal/health/gatewaymetrics"
	"github.com/ashlar/ashlar/protocol"
)

func encodeGauges(t *testing.T, help string, labels prometheus.Labels, names ...string) ([]byte, error) {
	registry := prometheus.NewRegistry()
	for _, name := range names {
		registry.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels}))
	}
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	return gatewaymetrics.Encode(families)
}

func TestNoGatewaySpoilsTheMetricsOfOthers(t *testing.T) {
	byID := map[string][]byte{"damaged": []byte("no gzip")}
	byID["new"], _ = encodeGauges(t, "New words.", nil, "ashlar_s3_connections")
	byID["old"], _ = encodeGauges(t, "Old words.", nil, "ashlar_s3_connections", "ashlar_meta_raft_has_leader")
	byID["poser"], _ = encodeGauges(t, "New words.", prometheus.Labels{"gateway": "new"}, "ashlar_s3_connections")
	byID["with le"], _ = encodeGauges(t, "New words.", prometheus.Labels{"le": "1"}, "ashlar_s3_connections")
	byID["without UTF-8"], _ = encodeGauges(t, "\xff", nil, "ashlar_s3_connections")
	flood := slices.Repeat([]*dto.Metric{{Gauge: &dto.Gauge{}}}, maxGatewaySeries)
	byID["flood"], _ = gatewaymetrics.Encode([]*dto.MetricFamily{{Name: new("ashlar_s3_flood"), Type: dto.MetricType_GAUGE.Enum(), Metric: flood}})
	families, err := Others{Gateways: func() map[string][]byte { return byID }}.Gather()
	var got []string
	for _, f := range families {
		for _, m := range f.Metric {
			got = append(got, fmt.Sprint(f.GetName(), " ", m.Label[0].GetName(), "=", m.Label[0].GetValue()))
		}
	}
	if want := []string{"ashlar_s3_connections gateway=new", "ashlar_s3_connections gateway=old"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("the series are %q; %v", got, err)
	}
}

func TestTheMetricsOfAGatewayAreBounded(t *testing.T) {
	if _, err := encodeGauges(t, strings.Repeat("x", 1<<20), nil, "ashlar_s3_connections"); protocol.KindOf(err) != protocol.TooLarge {
		t.Errorf("a megabyte of metrics: %v", err)
	}
}
