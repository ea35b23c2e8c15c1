// Shop is a small service: orders with indexes, a rate limit, a queue with redelivery, and an
// elected worker. docs/modelling.md explains it. Any number of its processes can run. They find the
// cluster by ANODE_SERVERS and ANODE_KEY_FILE:
//
//	go run ./examples/shop -listen localhost:8080
//	curl -X PUT 'localhost:8080/customers/ann/orders/1?item=tea&voucher=welcome'
//	curl localhost:8080/by-customer/ann
//	curl -G localhost:8080/by-item/tea -d reverse --data-urlencode after=PLACE
//	curl -X POST localhost:8080/backfill
//	curl localhost:8080/reporter
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"
	"unicode/utf8"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/lock"
)

const (
	workers     = 8
	requestTime = 5 * time.Second
)

func main() {
	listen := flag.String("listen", "localhost:8080", "address for HTTP")
	flag.Parse()
	if err := serve(*listen); err != nil {
		log.Fatal(err)
	}
}

func serve(listen string) error {
	running, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	cfg, err := client.ConfigFromEnv()
	if err != nil {
		return err
	}
	db, err := client.Open(running, cfg)
	if err != nil {
		return err
	}
	defer db.Close()
	return run(running, db, listen)
}

// run runs the shop until the context ends, or the client is of no more use, as when its credential
// is revoked.
func run(running context.Context, db *client.Client, listen string) error {
	s := &shop{db: db, prefix: "{acme}", window: time.Minute, redelivery: 30 * time.Second}
	all, ctx := errgroup.WithContext(running)
	for range workers {
		w := worker{shop: s, ship: func(_ context.Context, id string) error { slog.Info("ship", "order", id); return nil }}
		all.Go(func() error { w.run(ctx); return nil })
	}
	r := reporter{s, listen, time.Second, 10 * time.Second, func(token client.Stamp, n string) { slog.Info("report", "shipped", n, "token", token) }}
	all.Go(func() error { return r.run(ctx) }) // its end stops all others
	web := &http.Server{Addr: listen, Handler: s.routes(), ReadHeaderTimeout: requestTime}
	slog.Info("the shop opens", "listen", listen)
	all.Go(web.ListenAndServe)
	all.Go(func() error { <-ctx.Done(); return web.Shutdown(context.Background()) })
	if err := all.Wait(); running.Err() == nil {
		return err
	}
	return nil
}

func (s *shop) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("PUT /customers/{customer}/orders/{id}", answer(func(ctx context.Context, r *http.Request) (any, error) {
		o := order{ID: r.PathValue("id"), Customer: r.PathValue("customer"), Item: r.FormValue("item"), Voucher: r.FormValue("voucher")}
		if o.Item == "" || !utf8.ValidString(o.ID+" "+o.Customer+" "+o.Item+" "+o.Voucher) { // JSON would change it
			return nil, fmt.Errorf("%w: an order needs an item, and must be in UTF-8", client.ErrInvalid)
		}
		if err := s.admit(ctx, o.Customer); errors.Is(err, errTooMany) && s.checkRepeated(ctx, o) == nil {
			return o.ID, nil
		} else if err != nil {
			return nil, err
		}
		return o.ID, s.place(ctx, o)
	}))
	for _, index := range []string{"by-customer", "by-item"} {
		mux.Handle("GET /"+index+"/{name}", answer(func(ctx context.Context, r *http.Request) (any, error) {
			query := r.URL.Query()
			return client.ViewValue(ctx, s.db, func(ctx context.Context, tx *client.Txn) (page, error) {
				return s.pageOf(ctx, tx, s.key(index, r.PathValue("name")), query.Get("after"), query.Has("reverse"))
			})
		}))
	}
	mux.Handle("POST /backfill", answer(func(ctx context.Context, _ *http.Request) (any, error) {
		return "done", s.indexItems(ctx)
	}))
	mux.Handle("GET /reporter", answer(func(ctx context.Context, _ *http.Request) (any, error) {
		return lock.Leader(ctx, s.db, "lock/"+s.prefix)
	}))
	return mux
}

// answer writes a result as JSON. After the status 503, a customer can retry any request.
func answer(handle func(context.Context, *http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), requestTime)
		defer cancel()
		switch result, err := handle(ctx, r); {
		case err == nil:
			_ = json.NewEncoder(w).Encode(result) // it fails only if the customer has left
		case errors.Is(err, errTooMany):
			http.Error(w, err.Error(), http.StatusTooManyRequests)
		case errors.Is(err, errTaken):
			http.Error(w, err.Error(), http.StatusConflict)
		case errors.Is(err, client.ErrInvalid), errors.Is(err, client.ErrTooLarge):
			http.Error(w, err.Error(), http.StatusBadRequest)
		default:
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	}
}
