package bucketsetting

import (
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/report"
)

// TestQuotaText: apply compares texts, so quotas that differ must have different ones.
func TestQuotaText(t *testing.T) {
	for text, want := range map[string]string{"off": "off", "500GiB": "500 GiB", "1.5TB": "1500 GB", "1024B": "1 KiB", "1073741825": "1073741825 B", "7EiB": "7 EiB"} {
		n, err := ParseQuota(text)
		if again, _ := ParseQuota(report.QuotaText(n)); err != nil || report.QuotaText(n) != want || again != n {
			t.Errorf("%s is %d, shown as %s: %v", text, n, report.QuotaText(n), err)
		}
	}
	for _, text := range []string{"", "0", "-1", "9EiB", "much", "500", "1,000"} {
		if n, err := ParseQuota(text); err == nil {
			t.Errorf("%q is read as %d", text, n)
		}
	}
}
