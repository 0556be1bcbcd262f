package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

func pay(ctx context.Context, pool *pgxpool.Pool, orderID int64, payload, headers string) error {
	// SNIPPET
}

func main() {
	host, port, name, user, password := os.Args[2], os.Args[3], os.Args[4], os.Args[5], os.Args[6]
	ctx := context.Background()
	address := url.URL{Scheme: "postgres", User: url.UserPassword(user, password), Host: net.JoinHostPort(host, port), Path: name}
	pool, err := pgxpool.New(ctx, address.String())
	if err != nil {
		log.Fatal(err)
	}
	defer pool.Close()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		payload, headers, _ := strings.Cut(lines.Text(), "\t")
		if err := pay(ctx, pool, 42, payload, headers); err != nil {
			log.Fatal(err)
		}
		fmt.Println("committed")
	}
}
