package ompb

// MainCluster returns the id of the cluster to which most of the oms belong that gave these responses to
// GetGroup, and how many they are. It is "" if two clusters have the same number of oms, or if there is
// no cluster yet. An om that does not answer counts for none, and its response may be nil.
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
