//go:build !linux

package doctor

import (
	"errors"
	"net/netip"
)

func route(_, _ netip.Addr) (Route, error) { return Route{}, errors.ErrUnsupported }

func policies(netip.Addr) ([]netip.Prefix, error) { return nil, errors.ErrUnsupported }
