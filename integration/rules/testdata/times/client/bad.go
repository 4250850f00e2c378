package client

import "time"

func describe(t time.Time) string { return t.Format(time.DateTime) }
