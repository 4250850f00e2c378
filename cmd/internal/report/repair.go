package report

import (
	"math"
	"time"

	"github.com/ashlar/ashlar/internal/text"
)

// RepairETAText estimates when full redundancy will be restored. It returns "" if there is no estimate.
func (s *Status) RepairETAText() string {
	if s.RepairETASeconds == 0 {
		return ""
	}
	return "protected again in about " + text.Age(time.Duration(min(s.RepairETASeconds, math.MaxUint32))*time.Second)
}
