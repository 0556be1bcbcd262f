package main

import (
	"bufio"
	"context"
	"database/sql"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"strings"
	"uuid"

	_ "github.com/go-sql-driver/mysql"
)

func pay(ctx context.Context, db *sql.DB, orderID int64, payload, headers string) error {
	// SNIPPET
}

func main() {
	host, port, name, user, password := os.Args[2], os.Args[3], os.Args[4], os.Args[5], os.Args[6]
	ctx := context.Background()
	db, err := sql.Open("mysql", fmt.Sprintf("%s:%s@tcp(%s)/%s", user, password, net.JoinHostPort(host, port), name))
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		payload, headers, _ := strings.Cut(lines.Text(), "\t")
		if err := pay(ctx, db, 42, payload, headers); err != nil {
			log.Fatal(err)
		}
		fmt.Println("committed")
	}
}
