# SPDX-License-Identifier: BSD-3-Clause
"""Random commands for arrays, JSON, time series, filters and sketches.

In a template, <name> is one of CHOICES[name], (text) is optional, and @ is a key of the family.
"""
import re

CHOICES = {
    "path": "$ . $.a $.b .a $.a[0] $.a[-1] $..a $..* $.* $.b.c $.a[*] $.a[1:] $..[?(@>1)] $.*.c".split(),
    "json": '1 2.5 "s" true null [] {} [1,2,[3]] {"a":[1,true,"x"],"b":{"c":2,"a":[]}} {"a":null,"b":{"c":false}}'.split(),
    "index": [-3, -1, 0, 1, 2],
    "size": [1, 2, 4, 20],
    "number": [0, 1, -2, 0.1, 3.25, 1e9],
    "item": range(60),
    "time": range(0, 90 * 86_400_000, 21_600_001),
    "policy": "BLOCK FIRST LAST MIN MAX SUM".split(),
    "aggregator": "avg avg avg sum min max range count first last std.p var.s twa".split(),
    "bucket": [3_600_000, 86_400_000, "1d", "1w", "1mo", "1mo TIMEZONE Europe/Berlin"],
    "retention": [0, 30 * 86_400_000],
}
FAMILIES = {
    "array": """ARSET @ <item> <json> (<number>); ARMSET @ <time> <number> <item> <json>; ARINSERT @ <json> (<number>); ARSEEK @ <item>;
        ARRING @ <size> <number> <json>; ARDEL @ <item> <size>; ARDELRANGE @ <item> <item> (<time> <time>); ARLASTITEMS @ <size>""",
    "json": """JSON.SET @ $ <json>; JSON.SET @ <path> <json> (NX); JSON.MSET @ <path> <json> @ $ <json>; JSON.MERGE @ <path> <json>;
        JSON.DEL @ <path>; JSON.FORGET @ <path>; JSON.CLEAR @ <path>; JSON.TOGGLE @ <path>; JSON.STRAPPEND @ <path> "t";
        JSON.ARRAPPEND @ <path> <json>; JSON.ARRINSERT @ <path> <index> <json>; JSON.ARRPOP @ <path> (<index>);
        JSON.ARRTRIM @ <path> <index> <index>; JSON.NUMINCRBY @ <path> <number>; JSON.NUMMULTBY @ <path> <number>;
        JSON.NUMPOWBY @ <path> 2; JSON.GET @ <path> (<path>); JSON.RESP @ <path>; JSON.ARRINDEX @ <path> <json>""",
    "timeseries": """TS.CREATE @ (RETENTION <retention>) (ENCODING UNCOMPRESSED) (CHUNK_SIZE 48) (DUPLICATE_POLICY <policy>) LABELS a 1;
        TS.ALTER @ (RETENTION <retention>) (DUPLICATE_POLICY <policy>) (IGNORE 100000000 1) (LABELS a <size>);
        TS.ADD @ <time> <number> (ON_DUPLICATE <policy>); TS.MADD @ <time> <number> @ <time> <number> @ <time> <number>;
        TS.INCRBY @ <number> TIMESTAMP <time>; TS.DECRBY @:now <number>; TS.ADD @:now * 1; TS.DEL @ <time> <time>;
        TS.CREATERULE @ @ AGGREGATION <aggregator> <bucket>; TS.DELETERULE @ @; TS.INFO @ (DEBUG); TS.GET @ LATEST;
        TS.REVRANGE @ - + (LATEST) AGGREGATION <aggregator> <bucket> (EMPTY); TS.MRANGE - + FILTER a=1 (GROUPBY a REDUCE sum)""",
    "bloom": """BF.RESERVE @ 0.1 <size> (NONSCALING); BF.ADD @ <item>; BF.MADD @ <item> <item> <item>; BF.SCANDUMP @ <size>;
        BF.INSERT @ (CAPACITY <size>) (EXPANSION 1) (SEED 0123456789abcdef0123456789abcdef) ITEMS <item> <item>; BF.INFO @""",
    "cuckoo": """CF.RESERVE @ <size> (BUCKETSIZE 1) (EXPANSION 0); CF.ADD @ <item>; CF.ADDNX @ <item>; CF.DEL @ <item>; CF.COMPACT @;
        CF.INSERT @ CAPACITY 4 ITEMS <item> <item> <item>; CF.INSERTNX @ CAPACITY 4 ITEMS <item> <item>; CF.COUNT @ <item>""",
    "cms": """CMS.INITBYDIM @ 4 1; CMS.INITBYPROB @ 0.5 0.5; CMS.INCRBY @ <item> <size> <item> 100000000; CMS.QUERY @ <item>;
        CMS.MERGE @ 2 @ @ (WEIGHTS <index> 1)""",
    "topk": "TOPK.RESERVE @ <size> (4 2 0.9); TOPK.ADD @ <item> <item> <item>; TOPK.INCRBY @ <item> <size>; TOPK.LIST @ WITHCOUNT",
    "tdigest": """TDIGEST.CREATE @ (COMPRESSION <size>); TDIGEST.RESET @; TDIGEST.ADD @ <item> <number> <time> <item> <item> <item>;
        TDIGEST.MERGE @ 2 @ @ (COMPRESSION <size>) (OVERRIDE); TDIGEST.QUANTILE @ 0.5; TDIGEST.TRIMMED_MEAN @ 0.1 0.9""",
}
GENERIC = "DEL @; UNLINK @; RENAME @ @; COPY @ @ REPLACE; EXPIRE @ 100000; MOVE @ 1; SWAPDB 0 1"
KEYS = 6


def generate(rng, family):
    text = rng.choice((GENERIC if rng.random() < 0.05 else FAMILIES[family]).split(";"))
    text = re.sub(r"\((.*?)\)", lambda optional: rng.choice(["", optional[1]]), text)
    text = re.sub("@", lambda _: "%s:%d" % (family, rng.randrange(KEYS)), text)
    return re.sub(r"<(\w+)>", lambda name: str(rng.choice(CHOICES[name[1]])), text).split()
