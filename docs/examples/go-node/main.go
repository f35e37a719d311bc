// A key-value storage node that uses only Cadastre's Heartbeat. It serves GET and PUT over HTTP.
//
//	./go-node ID PORT KEYSPACE
//
// docs/build/other-languages.md says what it needs, and explains the protocol.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log"
	"math/rand"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	pb "cadastre/gen/cadastre/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
)

var random = rand.New(rand.NewSource(time.Now().UnixNano()))

type node struct {
	clusterID atomic.Value
	identity  *pb.NodeIdentity
	store     store
	news      chan struct{}
	token     []byte
	timeout   time.Duration
	patience  time.Duration // The timeout may grow to this.
	backoff   time.Duration
	logged    map[string]string
	security  grpc.DialOption
	conns     map[string]*grpc.ClientConn
	standByAt time.Time
	redialAt  time.Time
	failures  int // Streams in a row that have ended since the last answer.

	sync.Mutex // It guards all below, and is never held during I/O.
	state      pb.NodeState
	ranges     ranges
	running    map[*request]bool
	outcomes   map[*pb.OwnedRange]bool // Done or refused, until an update replaces the range.
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: go-node ID PORT KEYSPACE")
	}
	id, address, keyspace := os.Args[1], "127.0.0.1:"+os.Args[2], os.Args[3]
	endpoints := os.Getenv("CADASTRE_ENDPOINTS")
	if endpoints == "" {
		endpoints = "127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420"
	}
	listener, err := net.Listen("tcp", address)
	check(err)
	security := grpc.WithInsecure()
	if config := loadTLS(); config != nil {
		security = grpc.WithTransportCredentials(credentials.NewTLS(config))
		listener, address = tls.NewListener(listener, config), "https:"+address
	}
	n := &node{
		identity: &pb.NodeIdentity{
			NodeId: id, Addresses: []string{address}, Keyspaces: []string{keyspace},
		},
		store:    openStore(keyspace + ".sqlite"),
		news:     make(chan struct{}, 1),
		timeout:  10 * time.Second,
		patience: 30 * time.Second,
		logged:   map[string]string{},
		security: security,
		conns:    map[string]*grpc.ClientConn{},
		ranges:   ranges{leases: map[string]uint64{}},
		running:  map[*request]bool{},
		outcomes: map[*pb.OwnedRange]bool{},
	}
	go n.stopOnSignals()
	go func() { check((&http.Server{Handler: n, ReadTimeout: time.Minute}).Serve(listener)) }()
	log.Printf("node %s listens on %s", id, address)
	n.run(strings.Split(endpoints, ","))
}

// Rule 6: the node drains for up to 20 s, and stops for up to 5 s. Another signal skips a wait.
func (n *node) stopOnSignals() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	enter := func(state pb.NodeState, wait time.Duration) {
		n.Lock()
		n.state = state
		n.Unlock()
		n.hurry()
		select {
		case <-signals:
		case <-time.After(wait):
		}
	}
	<-signals
	if n.clusterID.Load() == nil { // No server has answered, so there is nothing to release.
		os.Exit(0)
	}
	enter(pb.NodeState_NODE_LEAVING, 20*time.Second)
	enter(pb.NodeState_NODE_STOPPED, 5*time.Second)
	log.Fatal("the node could not release its ranges, so their leases will expire")
}

// hurry asks for a beat now.
func (n *node) hurry() {
	select {
	case n.news <- struct{}{}:
	default:
	}
}

func (n *node) logChange(server, line string) {
	if line != "" && line != n.logged[server] {
		log.Printf("%s: %s", server, line)
	}
	n.logged[server] = line
}

func atMost(wanted, limit time.Duration) time.Duration {
	if wanted > limit {
		return limit
	}
	return wanted
}

func between(least, most time.Duration) time.Duration {
	return least + time.Duration(random.Float64()*float64(most-least))
}

// connectionTo keeps each connection, because a new one costs a slow server more than many beats.
func (n *node) connectionTo(server string) *grpc.ClientConn {
	if n.conns[server] == nil {
		redial := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 20 * time.Second}
		redial.Backoff.MaxDelay = 2 * time.Second
		// This ends a connection that the network has dropped. A busy server still answers pings.
		pings := keepalive.ClientParameters{Time: 30 * time.Second, Timeout: 5 * time.Second}
		conn, err := grpc.Dial(server, n.security, grpc.WithNoProxy(),
			grpc.WithConnectParams(redial), grpc.WithKeepaliveParams(pings))
		check(err)
		n.conns[server] = conn
	}
	return n.conns[server]
}

// checkHealth makes gRPC connect. The result does not matter.
func checkHealth(conn *grpc.ClientConn) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	health.NewHealthClient(conn).Check(ctx, &health.HealthCheckRequest{})
}

// A stream delivers its messages on a channel. Once that is closed, err says why.
type stream struct {
	grpc.ClientStream
	inbox chan *pb.HeartbeatResponse
	err   error
}

// openStream makes a connection that lasts until ctx is cancelled.
func openStream(ctx context.Context, conn *grpc.ClientConn) (*stream, error) {
	kind := &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
	call, err := conn.NewStream(ctx, kind, "/cadastre.v1.Ownership/Heartbeat")
	if err != nil {
		return nil, err
	}
	s := &stream{ClientStream: call, inbox: make(chan *pb.HeartbeatResponse)}
	go func() {
		defer close(s.inbox)
		for {
			message := &pb.HeartbeatResponse{}
			if s.err = s.RecvMsg(message); s.err != nil {
				return
			}
			select {
			case s.inbox <- message:
			case <-ctx.Done():
			}
		}
	}()
	return s, nil
}

// loadTLS returns one configuration for dialling and for listening, or nil without TLS.
func loadTLS() *tls.Config {
	file := func(name string) string { return os.Getenv("CADASTRE_TLS_" + name) }
	ca, cert, key := file("CA"), file("CERT"), file("KEY")
	if ca+cert+key == "" {
		return nil
	} else if ca == "" || cert == "" || key == "" {
		log.Fatal("set all of CADASTRE_TLS_CA, CADASTRE_TLS_CERT and CADASTRE_TLS_KEY, or none")
	}
	pair, err := tls.LoadX509KeyPair(cert, key)
	check(err)
	pem, err := os.ReadFile(ca)
	check(err)
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		log.Fatalf("%s has no certificate", ca)
	}
	return &tls.Config{
		Certificates: []tls.Certificate{pair},
		RootCAs:      pool,
		ClientCAs:    pool,
		ClientAuth:   tls.RequireAndVerifyClientCert,
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
