//go:build !unix

package redis

import "time"

func processTimes() (user, system time.Duration, ok bool) { return 0, 0, false }
