package bandwidth

import "testing"

func TestParse(t *testing.T) {
	for _, tc := range []struct {
		inputs      []string
		want        int64
		isAmbiguous bool
	}{
		{[]string{"100Mbit", "100Mbit/s", "100 MBit/s", "100mbit", "100Mbps", "100 mbps", "0.1Gbps", "100Mbits/s"}, 12_500_000, false},
		{[]string{"100MB", "100MB/s", "100MBps", "100M", "100000000"}, 100_000_000, false},
		{[]string{"100Mb", "100Mb/s", "100 mb/s"}, 100_000_000, true},
		{[]string{"800bit", "100B/s"}, 100, false},
		{[]string{"1MiB/s", "8Mibit"}, 1 << 20, false},
		{[]string{"", "0", "7bit", "bps", "1,5Gbit", "100MBPS", "100MBbit", "-1Mbit", "9EiB", "fast", "50", "50/s"}, 0, false},
	} {
		for _, input := range tc.inputs {
			got, ok := Parse(input)
			if err := CheckUnit(input); ok != (tc.want > 0) || ok && got != tc.want || (err != nil) != tc.isAmbiguous {
				t.Errorf("%q: %d, %v, %v", input, got, ok, err)
			}
		}
	}
}
