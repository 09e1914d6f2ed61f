package s3g

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
)

// Handler lets tests in simulated time, which can have no listeners, send requests to a server.
func (s *Server) Handler() http.Handler { return s.gateway }

// ServeWithCharges serves a gateway until the test ends. charged returns the bytes that its requests have been granted.
func ServeWithCharges(t testing.TB, cfg Config, store Store, log zerolog.Logger) (url string, charged func() int64) {
	t.Helper()
	g, err := newGateway(cfg, store, newMetrics(prometheus.NewRegistry()), log)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(g)
	t.Cleanup(server.Close)
	return server.URL, func() int64 { return g.admission.Stats().Used }
}

// WritingOperations returns the implemented operations whose method is PUT, POST or DELETE.
func WritingOperations() (names []string) {
	for _, route := range table() {
		onlyReads := slices.Contains([]string{"GET", "HEAD", "GET HEAD", "OPTIONS"}, route.method)
		if route.handle != nil && !onlyReads {
			names = append(names, route.op)
		}
	}
	return names
}

// OperationOf returns the operation to which a result of Handler routes a request.
func OperationOf(handler http.Handler, httpRequest *http.Request) (string, error) {
	g := handler.(*gateway)
	r, _ := g.beginRequest(httptest.NewRecorder(), httpRequest, nil)
	if err := g.locate(r); err != nil {
		return "", err
	}
	route, err := g.router.find(r)
	if err != nil {
		return "", err
	}
	return route.op, nil
}
