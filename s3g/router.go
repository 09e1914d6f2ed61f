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

// router finds the route of a request. The URL has been parsed already (locate), because S3 keys are opaque and mux
// must neither clean nor decode them. So the target selects a mux.Router, which matches the method.
type router struct {
	targets map[request.Target]*mux.Router
	routes  map[*mux.Route]*route
}

// newRouter returns a router for the given routes.
func newRouter(routes []route) *router {
	t := &router{targets: map[request.Target]*mux.Router{}, routes: map[*mux.Route]*route{}}
	// Some operations differ only in a second query parameter, route.with: ?annotation&annotationName is not
	// ?annotation. The first route that matches wins, so the routes with such a parameter are added first.
	for i := range routes {
		if routes[i].with != "" {
			t.add(&routes[i]).MatcherFunc(func(r *http.Request, _ *mux.RouteMatch) bool {
				return r.URL.Query().Has(routes[i].with)
			})
		}
	}
	for i := range routes {
		if routes[i].with == "" {
			t.add(&routes[i])
		}
	}
	return t
}

// add registers a route with mux, and returns the matcher for its target and its methods.
func (t *router) add(route *route) *mux.Route {
	target := request.Target{Level: route.level, Sub: route.subresource, Copy: route.copy}
	if t.targets[target] == nil {
		t.targets[target] = mux.NewRouter()
	}
	matcher := t.targets[target].Methods(strings.Fields(route.method)...)
	t.routes[matcher] = route
	return matcher
}

// find returns the route that r matches, or the error for a request that matches none.
func (t *router) find(r *request.Request) (*route, error) {
	methods := t.targets[r.Target]
	var m mux.RouteMatch
	switch {
	case methods != nil && methods.Match(r.Request, &m):
		return t.routes[m.Route], nil
	case r.Target.Level == request.Service && r.Target.Sub != "events": // MinIO streams all buckets' events there
		// The bucket is probably in the host name, as in PUT / or GET /?list-type=2. It is not taken from there,
		// because a name such as storage.localhost may as well be that of the store.
		return nil, s3err.MethodNotAllowed.With("The path names no bucket. If the bucket is in the host name, " +
			"turn on path-style addressing in the client, or set ozone.s3g.domain.name on the server.")
	case methods != nil:
		return nil, s3err.MethodNotAllowed
	}
	// No route has this target, with any method.
	sub := r.Target.Sub
	if r.Target.Level == request.Object && t.implementsForBuckets(sub) { // such as GET /bucket/key?policy
		return nil, s3err.InvalidRequest.Withf("There is no such thing as the ?%s sub-resource for a key", sub)
	}
	return nil, request.NotImplemented(r.Method+" "+sub, sub)
}

// implementsForBuckets reports whether the query parameter sub selects an implemented operation on buckets.
func (t *router) implementsForBuckets(sub string) bool {
	for _, route := range t.routes {
		selected := route.level == request.Bucket && route.subresource == sub
		if selected && route.handle != nil {
			return true
		}
	}
	return false
}

// subresourcesOf returns the query parameters that select an operation, at any level.
func subresourcesOf(routes []route) map[string]bool {
	set := map[string]bool{}
	for _, r := range routes {
		if r.subresource != "" {
			set[r.subresource] = true
		}
	}
	return set
}

// Operations returns the names of all implemented operations, for tests that must cover each of them. Those of IAM and
// STS begin with "iam:", and those of MinIO's admin API with "admin:".
func Operations() []string {
	var names []string
	g := &gateway{buckets: &buckets.Service{}} // no handler is called
	for _, route := range g.allRoutes() {
		switch {
		case route.level == request.IAM:
			for _, name := range iam.Operations() {
				names = append(names, "iam:"+name)
			}
		case route.level == request.MinIOAdmin:
			for path := range adminOperations() {
				names = append(names, "admin:"+path)
			}
		case route.handle != nil:
			names = append(names, route.op)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
