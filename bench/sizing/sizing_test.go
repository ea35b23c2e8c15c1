package sizing

import (
	"reflect"
	"testing"
)

func TestRatiosCompareTheSameRound(t *testing.T) {
	small, large, peer := Case{"load_s", "anode", 10}, Case{"load_s", "anode", 100}, Case{"load_s", "redis", 100}
	p := Plan{Keys: []int{10, 100}}
	got := p.summarize([]map[Case]float64{{small: 1, large: 12, peer: 3}, {small: 2, large: 20, peer: 10}}).Rows
	want := []Row{
		{small, &Spread{1.5, 1, 2}, nil, nil},
		{large, &Spread{16, 12, 20}, &Spread{3, 2, 4}, &Spread{11, 10, 12}},
		{peer, &Spread{6.5, 3, 10}, nil, nil},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
