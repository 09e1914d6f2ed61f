package ompb

// MainCluster returns the most frequent cluster id in the oms' responses to GetGroup, and how many oms have it. The id
// is "" after a tie, or if there is no cluster yet. The response of an om that has not answered may be nil.
func MainCluster(responses []*GroupInfo) (id string, oms int) {
	count := map[string]int{}
	for _, a := range responses {
		if a.GetClusterId() != "" {
			count[a.ClusterId]++
		}
	}
	for cluster, n := range count {
		switch {
		case n > oms:
			id = cluster
			oms = n
		case n == oms:
			id = ""
		}
	}
	return id, oms
}

// AdoptCommand is the command that sends AdoptDatanodes, for messages.
const AdoptCommand = "ozone admin om adopt"
