// The node's side of Ownership.Heartbeat. The numbered rules are those of heartbeat.proto.

package main

import (
	"context"
	"errors"
	"log"
	"time"

	pb "cadastre/gen/cadastre/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	ticketsMax = 10_000
	prompt     = 500 * time.Millisecond
)

// Rule 1: run beats at one server after another, and returns when the node has left.
func (n *node) run(servers []string) {
	n.standByAt = time.Now().Add(between(2*time.Second, 10*time.Second))
	for at := random.Intn(len(servers)); ; at++ {
		server := servers[at%len(servers)]
		// The network may have dropped all connections, or a balancer's may lead nowhere.
		if n.failures >= 2 && time.Now().After(n.redialAt) {
			n.connectionTo(server).Close()
			n.conns[server], n.redialAt = nil, time.Now().Add(time.Minute)
		}
		err := n.beatAt(server, servers)
		n.failures++
		switch status.Code(err) {
		case codes.OK:
			return
		case codes.InvalidArgument, codes.PermissionDenied, codes.FailedPrecondition,
			codes.NotFound, codes.AlreadyExists:
			log.Fatalf("%s: %v", server, err)
		case codes.Canceled:
			err, n.timeout = errors.New("no answer in time"), atMost(n.timeout*3/2, n.patience)
		}
		n.logChange(server, err.Error())
		n.backoff = atMost(2*n.backoff+100*time.Millisecond, time.Second)
		time.Sleep(between(0, n.backoff))
	}
}

func (n *node) beatAt(server string, servers []string) error {
	ctx, hangUp := context.WithCancel(context.Background())
	defer hangUp() // The server then drops a beat that still waits there.
	watchdog := time.AfterFunc(n.timeout, hangUp)
	stream, err := openStream(ctx, n.connectionTo(server))
	if err != nil {
		return err
	}
	for {
		sentAt := time.Now()
		stream.SendMsg(n.nextBeat()) // If this fails, the inbox closes with the reason.
		answer := <-stream.inbox
		for answer.GetBell() {
			answer = <-stream.inbox
		}
		watchdog.Stop()
		if answer == nil {
			return stream.err
		} else if answer.Closed {
			return nil
		}
		n.logChange(server, answer.Notice)
		n.apply(answer)
		n.failures = 0
		if time.Since(sentAt) <= prompt && time.Now().After(n.standByAt) {
			n.standBy(servers)
		}
		select {
		case <-stream.inbox: // A bell has come, or the stream has ended.
		case <-n.news:
		case <-time.After(time.Duration(answer.NextMs) * time.Millisecond):
		}
		watchdog.Reset(n.timeout)
	}
}

// standBy connects to all servers while answers are prompt, so that a failover need not.
func (n *node) standBy(servers []string) {
	n.standByAt = time.Now().Add(between(30*time.Second, 90*time.Second))
	for _, server := range servers {
		go checkHealth(n.connectionTo(server))
	}
}

func (n *node) nextBeat() *pb.HeartbeatRequest {
	n.Lock()
	defer n.Unlock()
	beat := &pb.HeartbeatRequest{Node: n.identity, Token: n.token, ClockMs: nowMs(), State: n.state}
	// Rules 5 and 6: a release and a stop wait for the running requests.
	if n.state == pb.NodeState_NODE_STOPPED && len(n.running) > 0 {
		beat.State = pb.NodeState_NODE_LEAVING
	}
	busy := map[*pb.OwnedRange]bool{}
	for request := range n.running {
		busy[n.ranges.find(request.position)] = true
	}
	for held, isDone := range n.outcomes {
		if len(beat.Done)+len(beat.Refused) == ticketsMax {
			break
		} else if !isDone {
			beat.Refused = append(beat.Refused, held.Ticket)
		} else if held.Order == pb.Order_ORDER_TAKE || !busy[held] {
			beat.Done = append(beat.Done, held.Ticket)
		}
	}
	return beat
}

// Rule 2: apply holds the lock, so no request sees half of an answer.
func (n *node) apply(answer *pb.HeartbeatResponse) {
	n.Lock()
	defer n.Unlock()
	n.clusterID.Store(answer.ClusterId)
	n.token, n.timeout, n.backoff = answer.Token, time.Duration(answer.TimeoutMs)*time.Millisecond, 0
	n.patience = time.Duration(answer.TimeoutMsMax) * time.Millisecond
	for lease, untilMs := range answer.Leases {
		n.ranges.leases[lease] = untilMs
	}
	var toTake []*pb.OwnedRange
	for _, update := range answer.Updates {
		if update.Keyspace != n.identity.Keyspaces[0] {
			continue
		}
		n.ranges.replace(update, func(dropped *pb.OwnedRange) { delete(n.outcomes, dropped) })
		for _, held := range update.Ranges {
			if held.Order == pb.Order_ORDER_TAKE {
				toTake = append(toTake, held)
			} else if held.Order == pb.Order_ORDER_RELEASE {
				n.outcomes[held] = true
				n.hurry()
			}
		}
	}
	if len(toTake) > 0 {
		go n.take(toTake)
	}
	if answer.Drained && n.state == pb.NodeState_NODE_LEAVING {
		n.state = pb.NodeState_NODE_STOPPED
		n.hurry()
	}
}

// Rule 3: take runs in the background, so the store cannot delay a beat.
func (n *node) take(ranges []*pb.OwnedRange) {
	isTaken := n.store.take(n.clusterID.Load().(string), ranges)
	n.Lock()
	defer n.Unlock()
	for at, held := range ranges {
		if n.ranges.find(startOf(held.Span)) == held {
			n.outcomes[held] = isTaken[at]
			n.hurry()
		}
	}
}
