package s3g

import (
	"net/http"
	"slices"
	"strings"

	"github.com/gorilla/mux"

	"github.com/mini-ozone/mini-ozone/s3g/buckets"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// router finds the row of a request. The URL has been parsed already (locate), because S3 keys are opaque and mux must
// neither clean nor decode them. So the target selects a mux.Router, which matches the method.
type router struct {
	targets map[request.Target]*mux.Router
	rows    map[*mux.Route]*row
}

// newRouter returns a router with a route for each row.
func newRouter(rows []row) *router {
	t := &router{targets: map[request.Target]*mux.Router{}, rows: map[*mux.Route]*row{}}
	// Some operations differ only in a second query parameter, row.with: ?annotation&annotationName is not ?annotation.
	// The first route that matches wins, so the rows with such a parameter are added first.
	for i := range rows {
		if rows[i].with != "" {
			t.add(&rows[i]).MatcherFunc(func(r *http.Request, _ *mux.RouteMatch) bool {
				return r.URL.Query().Has(rows[i].with)
			})
		}
	}
	for i := range rows {
		if rows[i].with == "" {
			t.add(&rows[i])
		}
	}
	return t
}

// add returns a new route for the target and the methods of a row.
func (t *router) add(row *row) *mux.Route {
	target := request.Target{Level: row.level, Sub: row.sub, Copy: row.copy}
	if t.targets[target] == nil {
		t.targets[target] = mux.NewRouter()
	}
	route := t.targets[target].Methods(strings.Fields(row.method)...)
	t.rows[route] = row
	return route
}

// find returns the row that r matches, or the error for a request that matches none.
func (t *router) find(r *request.Request) (*row, error) {
	if methods := t.targets[r.Target]; methods != nil {
		var m mux.RouteMatch
		if !methods.Match(r.Request, &m) {
			return nil, s3err.MethodNotAllowed
		}
		return t.rows[m.Route], nil
	}
	// No row has this target, with any method.
	sub := r.Target.Sub
	if r.Target.Level == request.Object && t.implementsForBuckets(sub) { // such as GET /bucket/key?policy
		return nil, s3err.InvalidRequest.Withf("There is no such thing as the ?%s sub-resource for a key", sub)
	}
	return nil, request.NotImplemented(r.Method+" "+sub, sub)
}

// implementsForBuckets reports whether the query parameter sub selects an implemented operation on buckets.
func (t *router) implementsForBuckets(sub string) bool {
	for _, row := range t.rows {
		selected := row.level == request.Bucket && row.sub == sub
		if selected && row.handle != nil {
			return true
		}
	}
	return false
}

// selectors returns the query parameters that select an operation, at any level.
func selectors(rows []row) map[string]bool {
	set := map[string]bool{}
	for _, r := range rows {
		if r.sub != "" {
			set[r.sub] = true
		}
	}
	return set
}

// Operations returns the names of all implemented operations, for tests that must cover each of them. Those of IAM and
// STS begin with "iam:", and those of MinIO's admin API with "admin:".
func Operations() []string {
	var names []string
	g := &gateway{buckets: &buckets.Service{}} // no handler is called
	for _, row := range g.routes() {
		switch {
		case row.level == request.Query:
			for _, name := range iam.Operations() {
				names = append(names, "iam:"+name)
			}
		case row.level == request.MinIOAdmin:
			for path := range adminOperations() {
				names = append(names, "admin:"+path)
			}
		case row.handle != nil:
			names = append(names, row.op)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
