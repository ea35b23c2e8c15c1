package main

import (
	"context"
	"errors"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/go-ycsb/pkg/ycsb"

	"github.com/anodekv/anode/client"
)

// observer is a store in memory that counts what it is asked.
type observer struct {
	ycsb.DB
	mu      sync.Mutex
	records map[string]map[string][]byte
	calls   [scan + 1]float64
	keys    map[string]float64
	missing int
}

func (o *observer) call(kind int, key string, values map[string][]byte) (map[string][]byte, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.calls[kind]++; kind == insert {
		o.records[key] = values
		return nil, nil
	}
	if o.keys[key]++; o.records[key] == nil {
		o.missing++
		return nil, client.ErrNotFound
	}
	return o.records[key], nil
}

func (o *observer) Read(_ context.Context, _, key string, _ []string) (map[string][]byte, error) {
	return o.call(read, key, nil)
}

func (o *observer) Scan(_ context.Context, _, key string, _ int, _ []string) ([]map[string][]byte, error) {
	record, err := o.call(scan, key, nil)
	return []map[string][]byte{record}, err
}

func (o *observer) Update(_ context.Context, _, key string, values map[string][]byte) error {
	_, err := o.call(update, key, values)
	return err
}

func (o *observer) Insert(_ context.Context, _, key string, values map[string][]byte) error {
	_, err := o.call(insert, key, values)
	return err
}

func newObserver() *observer {
	return &observer{records: map[string]map[string][]byte{}, keys: map[string]float64{}}
}

const (
	records, operations = 1000, 20_000
	sizes               = "recordcount=1000\noperationcount=20000\nfieldcount=1\nseed=1\n"
)

// play runs a workload file. The arguments come before it.
func (o *observer) play(t *testing.T, file string, args ...string) error {
	t.Helper()
	name := filepath.Join(t.TempDir(), "workload")
	if err := os.WriteFile(name, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	p, err := parseArguments(append(args, "-P", name, "-p", "exportfile="+os.DevNull), io.Discard)
	if err != nil {
		return err
	}
	return p.execute(t.Context(), o, io.Discard)
}

func observe(t *testing.T, file string, args ...string) *observer {
	t.Helper()
	o := newObserver()
	if err := o.play(t, file, args...); err != nil || o.missing > 0 {
		t.Fatalf("%q: %v, %d missing", file, err, o.missing)
	}
	return o
}

func near(count, share float64) bool {
	return math.Abs(count-share*operations) <= 5*math.Sqrt(operations*share*(1-share))
}

func TestTheMixIsThatOfTheFile(t *testing.T) {
	const half = sizes + "readproportion=0.5\nupdateproportion=0.5\n"
	for _, c := range []struct {
		file string
		want [scan + 1]float64
	}{
		{sizes + "readproportion=0.95", [...]float64{0.95, 0.05, 0, 0}},
		{strings.ReplaceAll(half, "\n", " \r\n"), [...]float64{0.5, 0.5, 0, 0}},
		{"\ufeff" + strings.ReplaceAll(half, "=", " : \\\r\n  "), [...]float64{0.5, 0.5, 0, 0}},
		{"\xff\xfe" + strings.Join(strings.Split(half, ""), "\x00") + "\x00", [...]float64{0.5, 0.5, 0, 0}},
		{half + "insertproportion=0.5\nrequestdistribution=zipfian", [...]float64{1. / 3, 1. / 3, 1. / 3, 0}},
		{half + "insertproportion=0.5\nscanproportion=.5\nrequestdistribution=latest", [...]float64{0.25, 0.25, 0.25, 0.25}},
		{half + "updateproportion=0\nreadmodifywriteproportion=0.5\nthreadcount=7", [...]float64{1, 0.5, 0, 0}},
	} {
		o := observe(t, c.file)
		o.calls[insert] -= records
		for kind, share := range c.want {
			if !near(o.calls[kind], share) {
				t.Errorf("%q: %.0f of the kind %s, want a share of %.2f", c.file, o.calls[kind], kinds[kind], share)
			}
		}
	}
}

func TestKeysAreAsFrequentAsTheFileSays(t *testing.T) {
	for _, c := range []struct {
		lines, from, to string
		share           float64
	}{
		{"", "user000", "user099", 0.1},
		{"insertstart=500\ninsertcount=100", "user500", "user549", 0.5},
		{"requestdistribution=sequential", "user000", "user099", 0.1},
		{"requestdistribution=hotspot", "user000", "user199", 0.8},
		{"requestdistribution=latest", "user999", "user999", 0.129},
		{"requestdistribution=exponential\nexponential.frac=0.1", "user900", "user999", 0.95},
	} {
		sum := 0.0
		for key, n := range observe(t, sizes+"insertorder=ordered\nzeropadding=3\n"+c.lines).keys {
			if key >= c.from && key <= c.to {
				sum += n
			}
		}
		if !near(sum, c.share) {
			t.Errorf("%+v: %.0f operations", c, sum)
		}
	}
	zipfian := observe(t, sizes+"requestdistribution=zipfian").keys
	if counts := slices.Sorted(maps.Values(zipfian)); !near(counts[len(counts)-1], 0.038) || !near(counts[len(counts)-2], 0.019) {
		t.Errorf("the most popular keys have %v", counts[len(counts)-2:])
	}
	if !maps.Equal(zipfian, observe(t, sizes+"requestdistribution=zipfian").keys) {
		t.Error("the same seed has other keys")
	}
}

func TestASinglePropertyWins(t *testing.T) {
	if o := observe(t, sizes, "-p", "recordcount=128"); len(o.records) != 128 {
		t.Errorf("%d records", len(o.records))
	}
}

func TestTimeAndRateAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		o := observe(t, sizes+"operationcount=0\nmaxexecutiontime=2\ntarget=100\nthreadcount=4")
		if n := o.calls[read] + o.calls[update]; n < 200 || n > 201 || time.Since(began) != 2*time.Second {
			t.Errorf("%.0f operations in %v", n, time.Since(began))
		}
	})
}

func TestAPropertyAtItsDefaultChangesNothing(t *testing.T) {
	const defaults = "maxscanrate=0\nscanoptimelimit=0\ndiscardscannedrecord=false\nmeasurement.trackjvm = false\nreportlatencyforeacherror=false"
	// These are all others of YCSB's Client, ClientThread, DBWrapper, CoreWorkload and
	// measurements.
	const core = `db=site.ycsb.BasicDB exporter=site.ycsb.measurements.exporter.TextMeasurementsExporter exportfile= threadcount=1
		target=0 maxexecutiontime=0 dotransactions=true status=false label= status.interval=10 spin.sleep=false latencytrackederrors=
		insertstart=0 measurementtype=hdrhistogram measurement.interval=op hdrhistogram.percentiles=50,95,99
		measurement.histogram.verbose=false hdrhistogram.fileoutput=false hdrhistogram.output.path= histogram.buckets=1000
		measurement.raw.output_file= measurement.raw.no_summary=false timeseries.granularity=1000 table=usertable fieldcount=10
		fieldlengthdistribution=constant fieldlength=100 minfieldlength=1 fieldlengthhistogram=hist.txt readallfields=true
		readallfieldsbyname=false writeallfields=false dataintegrity=false readproportion=0.95 updateproportion=0.05
		insertproportion=0.0 scanproportion=0.0 readmodifywriteproportion=0.0 requestdistribution=uniform zeropadding=1
		minscanlength=1 maxscanlength=1000 scanlengthdistribution=uniform insertorder=hashed hotspotdatafraction=0.2
		hotspotopnfraction=0.8 core_workload_insertion_retry_limit=0 core_workload_insertion_retry_interval=3
		core_workload_insertion_keep_going_on_error=false fieldnameprefix=field exponential.percentile=95 exponential.frac=0.8571428571`
	if err := newObserver().play(t, sizes+defaults+"\n"+strings.Join(strings.Fields(core), "\n")); err != nil {
		t.Error(err)
	}
}

func TestRefusalsNameTheProperty(t *testing.T) {
	for _, line := range []string{
		"updateproportion=0,5", "readproportion=50%", "readproportion=NaN", "recordcount=1.000", "recordcount=0", "threadcount=",
		"workload=site.ycsb.workloads.TimeSeriesWorkload", "requestdistribution=zipf", "readallfields=yes", "insertcount=1001",
		"deleteproportion=0.1", "batch.size=10", "maxscanrate=5", "readproportion=0\nupdateproportion=0", "operationcount=5 # few",
		"dotransactions=false", "hdrhistogram.fileoutput=true", "measurement.interval=intended",
		"hotspotdatafraction=0\nrequestdistribution=hotspot", "dataintegrity=true\nfieldlengthdistribution=uniform",
	} {
		name, _, _ := strings.Cut(line, "=")
		if err := newObserver().play(t, sizes+line); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%q: %v", line, err)
		}
	}
	if err := newObserver().play(t, sizes, "run", "anode"); err == nil || !strings.Contains(err.Error(), `"run" is no flag`) {
		t.Error(err)
	}
}

func TestMissingAndWrongRecordsFailTheRun(t *testing.T) {
	if err := newObserver().play(t, sizes, "-load=false"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("without records: %v", err)
	}
	observe(t, sizes+"dataintegrity=true")
	if err := observe(t, sizes).play(t, sizes+"dataintegrity=true", "-load=false"); !errors.Is(err, errIntegrity) {
		t.Errorf("with random values: %v", err)
	}
}
