package browse

import (
	"time"

	"github.com/ashlar/ashlar/client"
)

// scanTime is how long a page continues to ask for rows before it shows what it has.
const scanTime = 100 * time.Millisecond

// limitScan stops a listing after scanTime, and sets reached to the name after which the listing can resume.
func limitScan(reached *string) client.Option {
	end := time.Now().Add(scanTime)
	return client.OnPage(func(after string) bool {
		if time.Now().Before(end) {
			return true
		}
		*reached = after
		return false
	})
}
