package standalone

import "github.com/mini-ozone/mini-ozone/internal/client"

// Handle refers to a cluster, and has no exported fields or methods. ozonetest embeds a Handle, so that the tests of
// this module reach the client of a store, while the public API has no internal types.
type Handle struct{ cluster *Cluster }

// Handle returns a reference to c.
func (c *Cluster) Handle() Handle { return Handle{c} }

func (h Handle) client() *client.Client { return h.cluster.client }

// ClientOf returns the gateway's client of a store from ozonetest.Start.
func ClientOf(store interface{ client() *client.Client }) *client.Client { return store.client() }
