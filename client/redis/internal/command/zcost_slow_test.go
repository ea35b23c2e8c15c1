//go:build slow

package command

import "testing"

func TestSlowALargeOldSet(t *testing.T)           { testALargeOldSet(t, 100_002) }
func TestSlowALargeSetOfEqualScores(t *testing.T) { testALargeSetOfEqualScores(t, 100_002) }
