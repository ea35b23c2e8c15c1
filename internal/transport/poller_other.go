//go:build !linux

package transport

import (
	"errors"
	"time"
)

// Poller works on Linux only.
type Poller struct{}

// Polled is a Conn in a Poller.
type Polled struct{}

// NewPoller fails.
func NewPoller() (*Poller, error) { return nil, errors.ErrUnsupported }

func (*Poller) Add(Conn, func()) (*Polled, error) { return nil, errors.ErrUnsupported }
func (*Poller) Wait(time.Duration)                {}
func (*Poller) Wake()                             {}
func (*Poller) Close()                            {}
func (*Polled) Remove()                           {}
func (*Polled) Idle() time.Duration               { return 0 }
