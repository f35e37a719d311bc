// The HTTP service. Rule 4: it checks each request before and after its work.

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	pb "cadastre/gen/cadastre/v1"
)

const valueBytesMax = 1 << 20

type request struct {
	key, position, operation string
	epoch                    uint64
	value                    []byte // It is nil for a read.
}

type rejection struct {
	status  int
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

func (n *node) admit(r *request) (*pb.OwnedRange, *rejection) {
	n.Lock()
	defer n.Unlock()
	held := n.ranges.find(r.position)
	switch {
	case held == nil || n.state == pb.NodeState_NODE_STOPPED:
		return nil, &rejection{409, "NOT_OWNER", "this node does not own the key"}
	case r.epoch < held.Epoch:
		return nil, &rejection{409, "STALE_EPOCH", fmt.Sprint("the range has epoch ", held.Epoch)}
	case r.epoch > held.Epoch || held.Order != pb.Order_ORDER_SERVE:
		return nil, &rejection{503, "TRANSIENT", "the range is changing hands"}
	case !n.ranges.isLeased(held):
		return nil, &rejection{409, "LOST_AUTHORITY", "the lease has ended"}
	}
	n.running[r] = true
	return held, nil
}

// finish reports whether the node may still respond with the request's result.
func (n *node) finish(r *request) bool {
	n.Lock()
	defer n.Unlock()
	delete(n.running, r)
	held := n.ranges.find(r.position)
	if n.outcomes[held] || n.state == pb.NodeState_NODE_STOPPED {
		n.hurry()
	}
	return held != nil && held.Epoch == r.epoch && n.ranges.isLeased(held)
}

func (n *node) serve(w http.ResponseWriter, call *http.Request) ([]byte, *rejection) {
	header := call.Header.Get
	key, keyErr := url.PathUnescape(header("cadastre-key"))
	epoch, err := strconv.ParseUint(header("cadastre-epoch"), 10, 64)
	switch {
	case keyErr != nil || err != nil || call.Header.Values("cadastre-key") == nil:
		message := "send cadastre-keyspace, cadastre-key and cadastre-epoch"
		return nil, &rejection{400, "INVALID", message}
	case call.Method != "GET" && call.Method != "PUT":
		return nil, &rejection{400, "INVALID", "use GET or PUT"}
	case header("cadastre-node") != "" && header("cadastre-node") != n.identity.NodeId:
		return nil, &rejection{409, "WRONG_NODE", "this is node " + n.identity.NodeId}
	case header("cadastre-cluster") != "" && n.clusterID.Load() != header("cadastre-cluster"):
		return nil, &rejection{409, "WRONG_NODE", "this node has not joined that cluster"}
	case header("cadastre-keyspace") != n.identity.Keyspaces[0]:
		return nil, &rejection{409, "NOT_OWNER", "this node serves another keyspace"}
	}
	r := &request{key, positionOf(key), header("cadastre-operation"), epoch, nil}
	if call.Method == "PUT" {
		if r.value, err = io.ReadAll(http.MaxBytesReader(w, call.Body, valueBytesMax)); err != nil {
			return nil, &rejection{400, "INVALID", "send a whole body of at most 1 MiB"}
		}
	}
	held, rejected := n.admit(r)
	if rejected != nil {
		return nil, rejected
	}
	found, err := n.store.access(held, r)
	switch isHeld := n.finish(r); {
	case err == errStaleEpoch:
		return nil, &rejection{409, "STALE_EPOCH", err.Error()}
	case err != nil:
		return nil, &rejection{503, "UNCERTAIN", "the store has failed: " + err.Error()}
	case !isHeld:
		return nil, &rejection{503, "UNCERTAIN", "the lease ended while the request was running"}
	}
	return found, nil
}

func (n *node) ServeHTTP(w http.ResponseWriter, call *http.Request) {
	found, rejected := n.serve(w, call)
	if rejected != nil {
		w.WriteHeader(rejected.status)
		json.NewEncoder(w).Encode(map[string]*rejection{"error": rejected})
		return
	}
	w.Header().Set("cadastre-answered", "1")
	w.Header().Set("served-by", n.identity.NodeId)
	if found == nil {
		w.WriteHeader(http.StatusNotFound)
	}
	w.Write(found)
}
