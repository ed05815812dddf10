// libhiredis: RESP3, binary strings, a pipeline, a map
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static redisContext *c;

static void check(const char *step, int good) {
    if (!good) {
        printf("FAIL %s: wrong result\n", step);
        exit(1);
    }
}

// expect returns the reply if it has the given type, and exits otherwise.
static redisReply *expect(const char *step, int type, redisReply *r) {
    if (!r || r->type != type) {
        printf("FAIL %s: %s\n", step, !r ? c->errstr : r->str ? r->str : "wrong type of reply");
        exit(1);
    }
    printf("ok %s\n", step);
    return r;
}

int main(void) {
    c = redisConnect(getenv("REDIS_HOST"), atoi(getenv("REDIS_PORT")));
    check("connect", c && !c->err);
    expect("hello", REDIS_REPLY_MAP, redisCommand(c, "HELLO 3"));
    expect("set", REDIS_REPLY_STATUS, redisCommand(c, "SET a %b", "x\0y", (size_t)3));
    redisReply *r = expect("get", REDIS_REPLY_STRING, redisCommand(c, "GET a"));
    check("get", r->len == 3 && memcmp(r->str, "x\0y", 3) == 0);
    expect("absent", REDIS_REPLY_NIL, redisCommand(c, "GET none"));

    for (int i = 1; i <= 10; i++) redisAppendCommand(c, "INCR counter");
    for (int i = 1; i <= 10; i++) {
        void *reply = NULL;
        redisGetReply(c, &reply);
        check("pipeline", expect("pipeline", REDIS_REPLY_INTEGER, reply)->integer == i);
    }

    expect("hset", REDIS_REPLY_INTEGER, redisCommand(c, "HSET h name Ada"));
    r = expect("hgetall", REDIS_REPLY_MAP, redisCommand(c, "HGETALL h"));
    check("hgetall", r->elements == 2 && strcmp(r->element[1]->str, "Ada") == 0);
    puts("PASS");
    return 0;
}
